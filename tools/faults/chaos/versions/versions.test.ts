import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { skipUntilRelease } from "../../../checks/release-only.js";
import { preload } from "../preload.js";
import { runVersions } from "./run-versions.js";

const root = join(import.meta.dirname, "..", "..", "..", "..");

/** Makes this build report the previous feature level, by patching one unbundled module. */
const lowerLevel = [
  "--conditions=d-engine-modules",
  ...preload(new URL("./lower-level.js", import.meta.url), { level: 3 }),
];

// A short version of `npm run versions -- --old REVISION`, which uses a real older build.
it("a cluster serves with mixed feature levels, and refuses a downgrade once the higher level is in use", async ({
  skip,
}) => {
  // Every CI run already upgrades from the newest release.
  skipUntilRelease(skip);
  const folder = mkdtempSync(join(tmpdir(), "d-engine-versions-"));
  try {
    const report = await runVersions({
      older: { root, isWorkspace: true, execArgs: lowerLevel },
      present: { root },
      folder: join(folder, "data"),
      seed: Date.now() % 2 ** 31,
      electionTimeoutMs: 1_000,
      thorough: false,
      progress: () => undefined,
    });
    expect(report.violations, `seed ${report.seed}`).toEqual([]);
    expect(report.refusedWhileMixed).toMatch(
      /needs feature level 4, which node \d .* does not support/,
    );
    expect(report.refusedToGoBack).toMatch(
      /uses feature level 4, but this version supports only up to 3/,
    );
    expect(report.answered).toBeGreaterThan(20);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}, 300_000);
