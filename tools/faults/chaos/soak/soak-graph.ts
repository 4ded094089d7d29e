import type { FaultName } from "../faults/fault-deck.js";
import { drawChart, type Mark, type Series } from "./chart.js";
import { livesOf } from "./lives.js";
import type { FaultLine, LoadLine, NodeLine, SoakLine } from "./soak-lines.js";
import { type Point, pointsOf, thinned } from "./trend.js";

const mebibyte = 1024 * 1024;
const pointsPerLineMax = 200;
/** The colorblind-safe Okabe-Ito palette. */
const nodeColors = ["#e69f00", "#0072b2", "#009e73"] as const;
const otherColors = { p99: "#d55e00", p50: "#0072b2", reference: "#999999" } as const;
const faultKinds = {
  process: { name: "restart", color: "#d55e00" },
  pause: { name: "pause", color: "#cc79a7" },
  network: { name: "network fault", color: "#56b4e9" },
} as const;

/** Draws a soak record as SVG: resource usage per node, and call latency. */
export function graphOf(lines: readonly SoakLine[]): string {
  const nodes = lines.filter((line) => line.kind === "node");
  const loads = lines.filter((line) => line.kind === "load");
  const references = lines.filter((line) => line.kind === "reference");
  const perNode = (title: string, of: (line: NodeLine) => number | undefined) => ({
    title,
    scale: "linear" as const,
    series: seriesOf(nodes, of),
  });
  const mebibytes = (of: (line: NodeLine) => number | undefined) => (line: NodeLine) => {
    const bytes = of(line);
    return bytes === undefined ? undefined : bytes / mebibyte;
  };
  const putMs = (name: "p50" | "p99"): Series => ({
    name: `puts, ${name}`,
    color: otherColors[name],
    lines: [points(loads, ({ puts }: LoadLine) => puts[name])],
  });
  const lastS = lines.reduce((last, line) => Math.max(last, "atS" in line ? line.atS : 0), 1);
  return drawChart({
    title: titleOf(lines),
    hours: lastS / 3600,
    marks: lines.filter((line) => line.kind === "fault").map(markOf),
    panels: [
      perNode(
        "live memory without compiled code, MiB",
        mebibytes((line) => line.liveBytes),
      ),
      perNode(
        "resident memory, MiB",
        mebibytes((line) => line.rssBytes),
      ),
      perNode("open descriptors", (line) => line.descriptors),
      perNode(
        "data directory, MiB",
        mebibytes((line) => line.diskBytes),
      ),
      {
        title: "latency from when a call was due, ms",
        scale: "logarithmic",
        series: [
          putMs("p99"),
          putMs("p50"),
          {
            name: "baseline synced write, p99",
            color: otherColors.reference,
            lines: [points(references, ({ writes }) => writes.p99)],
          },
        ],
      },
    ],
  });
}

function titleOf(lines: readonly SoakLine[]): string {
  const run = lines.find((line) => line.kind === "run");
  const load = lines.find((line) => line.kind === "load");
  const rate = load === undefined ? "" : `, ${Math.round(load.offeredPerSecond)} calls per second`;
  return `Three nodes for ${run?.minutes ?? "?"} minutes${rate}`;
}

function seriesOf(
  lines: readonly NodeLine[],
  of: (line: NodeLine) => number | undefined,
): Series[] {
  const nodes = [...new Set(lines.map(({ node }) => node))].sort((a, b) => a - b);
  return nodes.map((node) => ({
    name: `node ${node}`,
    color: nodeColors[(node - 1) % nodeColors.length]!,
    lines: livesOf(lines, node).map((life) => points(life, of)),
  }));
}

/** Returns few enough points to draw. */
export function points<Line extends { readonly atS: number }>(
  lines: readonly Line[],
  of: (line: Line) => number | undefined,
): readonly Point[] {
  return thinned(pointsOf(lines, of), pointsPerLineMax);
}

function markOf({ name, fromS, untilS }: FaultLine): Mark {
  return { ...faultKinds[kindOf(name)], fromH: fromS / 3600, untilH: untilS / 3600 };
}

function kindOf(name: FaultName): keyof typeof faultKinds {
  if (name.startsWith("kill") || name.startsWith("restart")) return "process";
  return name.startsWith("pause") ? "pause" : "network";
}
