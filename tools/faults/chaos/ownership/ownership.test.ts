// @group long
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "vitest";
import { FAULTS, runOwnership } from "./run-ownership.ts";

it.concurrent.for([
  { seed: 1, processes: 2, platform: "darwin" },
  { seed: 2, processes: 4, platform: "linux" },
])(
  "keeps a single writer and every acknowledged write through all faults ($processes processes, $platform)",
  { timeout: 300_000 },
  async (options, { expect, onTestFinished, skip }) => {
    skip(process.platform !== "linux", "needs Linux");
    const folder = mkdtempSync(join(tmpdir(), "d-engine-ownership-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const given = { ...options, folder, faults: FAULTS.length, progress: () => undefined };
    const report = await runOwnership(given);
    expect(Object.keys(report.faults).sort()).toEqual([...FAULTS].sort());
    expect(report.acknowledged).toBeGreaterThan(500);
  },
);
