import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { preload } from "../preload.js";
import { runVersions } from "./run-versions.js";

const root = join(import.meta.dirname, "..", "..", "..", "..");

/** Makes this build take itself for one of the level before: one of its modules does. */
const lowerLevel = [
  "--conditions=d-engine-modules",
  ...preload(new URL("./lower-level.js", import.meta.url), { level: 3 }),
];

// In small; `npm run versions -- --old REVISION` does it with a real earlier build, and with snapshots.
it("two feature levels serve together, and the lower one refuses to go on behind the higher (scenario 74)", async () => {
  const folder = mkdtempSync(join(tmpdir(), "d-engine-versions-"));
  try {
    const report = await runVersions({
      older: { root, execArgs: lowerLevel },
      present: { root },
      folder: join(folder, "data"),
      seed: Date.now() % 2 ** 31,
      electionTimeoutMs: 1_000,
      thorough: false,
      progress: () => undefined,
    });
    expect(report.violations, `seed ${report.seed}`).toEqual([]);
    expect(report.refusedWhileMixed).toMatch(
      /needs feature level 4, which node \d .* does not know/,
    );
    expect(report.refusedToGoBack).toMatch(/uses feature level 4, and this version knows 3/);
    expect(report.answered).toBeGreaterThan(20);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}, 300_000);
