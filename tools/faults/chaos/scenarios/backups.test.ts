import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasMinio } from "@d-engine/harness";
import { describe, it } from "vitest";
import { seed } from "../../../checks/seed.js";
import { LAYOUTS, replayCommand } from "../backups/plan.js";
import { runRound } from "../backups/run-round.js";

if (!hasMinio()) {
  process.stderr.write("backups under faults skipped: no minio (conda-forge: minio-server)\n");
}

// A short version of `npm run backup-faults`.
describe.skipIf(!hasMinio())("continuous backup under faults", () => {
  it.concurrent.for(LAYOUTS)(
    "restores the original at a revision no older than the reported lag (%s)",
    { timeout: 600_000 },
    async (layout, { expect, onTestFinished }) => {
      const folder = mkdtempSync(join(tmpdir(), "d-engine-backups-"));
      onTestFinished(() => rmSync(folder, { recursive: true }));
      const options = { seed, layout, isQuick: true };
      const { summary, failures } = await runRound(options, folder);
      expect(failures.join("\n"), `${summary}\nreplay: ${replayCommand(options)}\n`).toBe("");
    },
  );
});
