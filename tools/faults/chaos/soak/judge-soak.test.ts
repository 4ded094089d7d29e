import { Prng } from "@d-engine/harness";
import { describe, expect, it } from "vitest";
import { judgeSoak } from "./judge-soak.js";
import type { LoadLine, NodeLine, SoakLine } from "./soak-lines.js";

const mebibyte = 1024 * 1024;

/** Hourly growth to simulate, in node 2's resources or in the cost of all calls. */
interface Growth {
  readonly liveMiB?: number;
  readonly codeMiB?: number;
  readonly outsideMiB?: number;
  readonly descriptors?: number;
  readonly diskMiB?: number;
  readonly p99Percent?: number;
  readonly cpuPercent?: number;
}

/** Generates a record of two nodes with realistic noise. */
function record(growth: Growth, hours = 1, seed = 1): SoakLine[] {
  const random = new Prng(seed);
  const noise = (size: number): number => random.uniform(-size, size);
  const lines: SoakLine[] = [];
  let cpuMs = 0;
  for (let atS = 10; atS <= hours * 3600; atS += 10) {
    const atH = atS / 3600;
    const multiple = (percent = 0): number => (1 + percent / 100) ** atH;
    cpuMs += (1_000 + noise(150)) * multiple(growth.cpuPercent);
    for (const node of [1, 2]) {
      const grown = (perHour = 0): number => (node === 2 ? perHour * atH : 0);
      const heap = 80 + noise(10);
      const outside = 28 - 4 * Math.exp(-atH * 12) + noise(2) + grown(growth.outsideMiB);
      lines.push({
        kind: "node",
        atS,
        node,
        life: 1,
        heapTotalBytes: heap * mebibyte,
        anonymousBytes: (heap + outside) * mebibyte,
        liveBytes: atS % 60 === 0 ? (42 + noise(1) + grown(growth.liveMiB)) * mebibyte : undefined,
        codeBytes: atS % 60 === 0 ? (12 + noise(1) + grown(growth.codeMiB)) * mebibyte : undefined,
        descriptors: Math.round(45 + noise(3) + grown(growth.descriptors)),
        // A log that grows and is purged every two minutes.
        diskBytes: (10 + 5 * ((atS % 120) / 120) + grown(growth.diskMiB)) * mebibyte,
        cpuMs,
      } as NodeLine);
    }
    const p99 = 300 * Math.exp(noise(0.7)) * multiple(growth.p99Percent);
    lines.push({ kind: "load", atS, puts: { p99 }, offeredPerSecond: 200 } as LoadLine);
  }
  lines.push({ kind: "end", atS: hours * 3600 } as SoakLine);
  return lines;
}

describe("judgeSoak", () => {
  it.each([1, 2, 3, 4, 5, 6, 7, 8])("does not mistake noise for growth (seed %i)", (seed) => {
    const { problems, measures } = judgeSoak(record({}, 1, seed));
    expect(problems).toEqual([]);
    expect(measures).toHaveLength(2 * 5 + 2);
  });

  it.each<{ growth: Growth; problem: RegExp }>([
    { growth: { liveMiB: 6 }, problem: /^live memory of node 2 grows by [567]\.. MiB an hour/ },
    { growth: { codeMiB: 20 }, problem: /^compiled code of node 2 / },
    { growth: { outsideMiB: 20 }, problem: /^memory outside the heap of node 2 / },
    { growth: { descriptors: 12 }, problem: /^descriptors of node 2 / },
    { growth: { diskMiB: 20 }, problem: /^disk of node 2 / },
    { growth: { p99Percent: 900 }, problem: /^p99 of puts/ },
    { growth: { cpuPercent: 80 }, problem: /^CPU for a call/ },
  ])("detects growth: $growth", ({ growth, problem }) => {
    expect(judgeSoak(record(growth)).problems).toEqual([expect.stringMatching(problem)]);
  });

  it.each([
    { title: "does not mistake a won election for a leak", liveMiB: 0, leadsLate: true },
    { title: "detects a leak in a node that loses an election", liveMiB: 12, leadsLate: false },
  ])("$title", ({ liveMiB, leadsLate }) => {
    const lines = record({ liveMiB }).map((line) =>
      line.kind === "node" && line.node === 2 && line.liveBytes && line.atS > 2700 === leadsLate
        ? { ...line, leads: true, liveBytes: line.liveBytes + 4 * mebibyte }
        : line,
    );
    expect(judgeSoak(lines).problems).toHaveLength(liveMiB === 0 ? 0 : 1);
  });

  it("does not evaluate growth in a run of only ten minutes", () => {
    expect(judgeSoak(record({ liveMiB: 100 }, 1 / 6))).toEqual({ problems: [], measures: [] });
  });

  it("skips a process that restarted during the second half of the run", () => {
    const lines = record({ liveMiB: 100 }).map((line) =>
      line.kind === "node" && line.node === 2 && line.atS > 2400 ? { ...line, life: 2 } : line,
    );
    const { problems, measures } = judgeSoak(lines);
    expect(problems).toEqual([]);
    expect(measures).toHaveLength(5 + 2);
  });

  it("reports problems found during the run, and fails a run that was interrupted", () => {
    const found: SoakLine = { kind: "found", atS: 5, problem: "key 7 is gone" };
    const lines = [found, ...record({}).slice(0, -1)];
    expect(judgeSoak(lines).problems).toEqual(["key 7 is gone", "the run did not finish"]);
  });
});
