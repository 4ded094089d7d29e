// @group long
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "vitest";
import { seed } from "../../../checks/seed.ts";
import { hasMinio } from "../../../harness/index.ts";
import { LAYOUTS, replayCommand } from "../backups/plan.ts";
import { runRound } from "../backups/run-round.ts";

// A short version of `npm run faults -- backup-faults`.
describe("continuous backup under faults", () => {
  it.concurrent.for(LAYOUTS)(
    "restores the original at a revision no older than the reported lag (%s)",
    { timeout: 600_000 },
    async (layout, { expect, onTestFinished, skip }) => {
      skip(!hasMinio(), "needs minio (conda-forge: minio-server)");
      const folder = mkdtempSync(join(tmpdir(), "d-engine-backups-"));
      onTestFinished(() => rmSync(folder, { recursive: true }));
      const options = { seed, layout, isQuick: true };
      const { summary, failures } = await runRound(options, folder);
      const report = [...failures, summary, `replay: ${replayCommand(options)}`];
      expect(failures, report.join("\n")).toEqual([]);
    },
  );
});
