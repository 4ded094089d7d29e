import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { FAULTS, runOwnership } from "./run-ownership.js";

it.skipIf(process.platform !== "linux").each([
  { seed: 1, processes: 2, platform: "darwin" },
  { seed: 2, processes: 8, platform: "linux" },
])(
  "has one writer and keeps every acknowledged write through all faults: $processes processes, $platform",
  async (options) => {
    const folder = mkdtempSync(join(tmpdir(), "d-engine-ownership-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const root = join(import.meta.dirname, "../../..");
    const given = { ...options, root, folder, faults: FAULTS.length, progress: () => undefined };
    const report = await runOwnership(given);
    expect(Object.keys(report.faults).sort()).toEqual([...FAULTS].sort());
    expect(report.acknowledged).toBeGreaterThan(500);
  },
  300_000,
);
