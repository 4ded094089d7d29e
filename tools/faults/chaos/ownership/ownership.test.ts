import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "vitest";
import { isBeforeRelease } from "../../../checks/before-release.js";
import { FAULTS, runOwnership } from "./run-ownership.js";

it.skipIf(process.platform !== "linux").concurrent.for([
  { seed: 1, processes: 2, platform: "darwin" },
  { seed: 2, processes: isBeforeRelease ? 8 : 4, platform: "linux" },
])(
  "keeps a single writer and every acknowledged write through all faults ($processes processes, $platform)",
  { timeout: 300_000 },
  async (options, { expect, onTestFinished }) => {
    const folder = mkdtempSync(join(tmpdir(), "d-engine-ownership-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const given = { ...options, folder, faults: FAULTS.length, progress: () => undefined };
    const report = await runOwnership(given);
    expect(Object.keys(report.faults).sort()).toEqual([...FAULTS].sort());
    expect(report.acknowledged).toBeGreaterThan(500);
  },
);
