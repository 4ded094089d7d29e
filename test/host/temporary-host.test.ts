// @group processes
import { describe, expect, it } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { capture } from "./captured-io.ts";
import { filesIn, scratchFolder } from "./engine-processes.ts";

describe.skipIf(process.platform === "win32")(
  "a CLI command that temporarily hosts a directory (needs Unix signals)",
  () => {
    it("leaves the history, snapshots and log files of the directory's usual engine intact", async () => {
      const dataDir = scratchFolder();
      const settings = {
        ...{ segmentBytes: 1024 * 1024, valueBytesMax: 8 * 1024, snapshotsKept: 5 },
        ...{ historyEventsMax: 1_000_000, historyRetentionMs: 0 },
      };
      const owner = await EmbeddedEngine.start(dataDir, settings);
      const client = owner.client();
      await client.grantLease(600_000, { keepAlive: false });
      for (let round = 0; round < 4; round++) {
        await Promise.all(
          Array.from({ length: 26_000 }, (_, at) => client.put(`k/${at % 100}`, "")),
        );
        await owner.admin.saveSnapshot();
      }
      await owner.close();
      const sizes = () =>
        Object.entries(filesIn(dataDir))
          .map(([name, stats]) => `${name} ${stats.split(" ")[1]}`)
          .filter((line) => /^(log|snapshots)/.test(line));
      const before = sizes();

      const place = await HostElection.open({ dataDir, isTemporary: true });
      const engine = place.engine as EmbeddedEngine;
      // The tick that appends a time entry also decides whether to compact.
      await expect.poll(() => engine.metrics().timeEntries).toBeGreaterThan(1);
      await place.close();
      const args = ["get", "k/0", "--rev", "1", "--data-dir", dataDir];
      expect(await runCli(args, capture().io)).toBe(0);
      expect(sizes()).toEqual(expect.arrayContaining(before));
    });

    it("removes the snapshot that it has written for a backup", async () => {
      const dataDir = scratchFolder();
      const owner = await EmbeddedEngine.start(dataDir);
      await owner.client().put("k", "v");
      await owner.close();
      const args = ["snapshot", "save", `${scratchFolder()}/backup`, "--data-dir", dataDir];
      expect(await runCli(args, capture().io)).toBe(0);
      const names = Object.keys(filesIn(dataDir));
      expect(names.filter((name) => name.includes("snapshot-"))).toEqual([]);
    });

    it("never takes a snapshot or purges the log, however long the log is", async () => {
      const dataDir = scratchFolder();
      await (await EmbeddedEngine.start(dataDir, { segmentBytes: 4 * 1024 * 1024 })).close();
      const place = await HostElection.open({ dataDir, isTemporary: true, snapshotEntries: 1 });
      const engine = place.engine as EmbeddedEngine;
      await engine.client().put("k", "v", { ttlMs: 300 });
      await expect.poll(() => engine.metrics().expiries).toBe(1);
      expect(engine.metrics().snapshotsMade).toBe(0);
      await place.close();
    });
  },
);
