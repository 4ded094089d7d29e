import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { skipUntilRelease } from "../../../checks/release-only.js";
import { judgeSoak } from "./judge-soak.js";
import { runSoak } from "./run-soak.js";
import { graphOf } from "./soak-graph.js";

// A short version of `npm run soak`, which runs for hours and also checks for growth.
it("passes a soak test of a few seconds, and records and plots all measurements", async ({
  skip,
}) => {
  skipUntilRelease(skip);
  const out = mkdtempSync(join(tmpdir(), "d-engine-soak-"));
  try {
    const record = join(out, "soak.jsonl");
    const lines = await runSoak({
      root: join(import.meta.dirname, "..", "..", "..", ".."),
      folder: join(out, "data"),
      record,
      minutes: 0.08,
      seed: Date.now() % 2 ** 31,
      electionTimeoutMs: 600,
      share: 0.5,
      perSecondMax: 100,
      calibrateMs: 500,
      everyMs: 1_000,
      collectEvery: 3,
      calmMs: 1_000,
      coordination: false,
      progress: () => undefined,
    });
    expect(judgeSoak(lines)).toEqual({ problems: [], measures: [] });
    const loads = lines.filter((line) => line.kind === "load");
    expect(loads.reduce((sum, { puts }) => sum + puts.count, 0)).toBeGreaterThan(20);
    expect(loads.reduce((sum, { events }) => sum + events, 0)).toBeGreaterThan(20);
    const readings = lines.filter((line) => line.kind === "node");
    expect(new Set(readings.map(({ node }) => node))).toEqual(new Set([1, 2, 3]));
    expect(readings.some(({ liveBytes }) => (liveBytes ?? 0) > 10 * 2 ** 20)).toBe(true);
    expect(readings.some(({ codeBytes }) => (codeBytes ?? 0) > 2 ** 20)).toBe(true);
    expect(lines.some(({ kind }) => kind === "fault")).toBe(true);
    expect(readFileSync(record, "utf8").trimEnd().split("\n")).toHaveLength(lines.length);
    expect(graphOf(lines)).toMatch(/^<svg .*node 3.*minutes.*<\/svg>\n$/s);
  } finally {
    rmSync(out, { recursive: true, force: true });
  }
}, 180_000);
