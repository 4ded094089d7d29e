import type { Sample } from "../api-types.ts";
import type { ChartSpec } from "./charts.ts";
import { bytes, count, duration, roughly } from "./format.ts";

export const NODE_CHARTS: readonly ChartSpec<Sample>[] = [
  {
    title: "Operations per second",
    unit: roughly,
    least: 10,
    lines: [
      ["applied", ({ applied }) => applied],
      ["written here", ({ writes }) => writes],
      ["read here", ({ reads }) => reads],
    ],
  },
  {
    title: "Latency",
    unit: duration,
    least: 5,
    lines: [
      ["commit p50", ({ commitP50 }) => commitP50],
      ["commit p99", ({ commitP99 }) => commitP99],
      ["sync p99", ({ syncP99 }) => syncP99],
    ],
  },
  {
    title: "Lag in entries",
    unit: count,
    least: 10,
    lines: [
      ["slowest member", ({ memberLag }) => memberLag],
      ["not applied here", ({ applyLag }) => applyLag],
    ],
  },
  {
    title: "Memory",
    unit: bytes,
    least: 64 * 1024 * 1024,
    steps: Array.from({ length: 24 }, (_, power) => 2 ** (power + 20)),
    lines: [
      ["process", ({ residentBytes }) => residentBytes],
      ["heap", ({ heapBytes }) => heapBytes],
    ],
  },
  {
    title: "Event loop delay",
    unit: duration,
    least: 10,
    lines: [
      ["median", ({ loopP50 }) => loopP50],
      ["longest", ({ loopMax }) => loopMax],
    ],
  },
];
