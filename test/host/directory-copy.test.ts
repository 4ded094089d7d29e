// @group processes
import { execFileSync } from "node:child_process";
import { readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { EmbeddedEngine } from "../../src/index.ts";
import type { EngineProcess } from "../../tools/faults/chaos/ownership/engine-process.ts";
import { freePort } from "../../tools/harness/index.ts";
import { scratchFolder, small, startedProcess } from "./engine-processes.ts";

/** Copies a directory while its process is suspended, like a volume snapshot. */
function copy(flags: string, from: string, user: EngineProcess): string {
  user.signal("SIGSTOP");
  execFileSync("cp", [flags, from, `${from}.copy`]);
  user.signal("SIGCONT");
  return `${from}.copy`;
}

describe.skipIf(process.platform !== "linux")(
  "a copy of a data directory (needs Linux and its cp)",
  () => {
    it("does not revoke the leases of a process that uses the original", async () => {
      const folder = scratchFolder();
      const ports = [await freePort(), await freePort(), await freePort(), await freePort()];
      const initialCluster = [1, 2, 3].map((id) => `${id}=127.0.0.1:${ports[id - 1]}`).join(",");
      const member = (nodeId: number) => ({ ...small, nodeId, initialCluster });
      const dataDir = join(folder, "3");
      const [one, two, holder] = await Promise.all([
        EmbeddedEngine.start(join(folder, "1"), member(1)),
        EmbeddedEngine.start(join(folder, "2"), member(2)),
        // A session would be a second lease, which ends by itself.
        startedProcess(dataDir, { settings: { ...member(3), exactlyOnce: false } }),
      ]);
      await using _one = one;
      await using _two = two;
      await one.waitReady();
      await holder.call("lock", "job");
      const leases = await one.client().leases();

      const clone = copy("-a", dataDir, holder);
      const lists = () =>
        readdirSync(join(clone, "lock")).filter((name) => name.endsWith(".leases"));
      const copied = lists();
      expect(copied).toHaveLength(1);
      await startedProcess(clone, { settings: { ...member(3), listen: `127.0.0.1:${ports[3]}` } });
      // The clone deletes each lease list after processing it.
      await expect.poll(lists).not.toContain(copied[0]);
      expect(leases).toHaveLength(1);
      expect(await one.client().leases()).toEqual(leases);
    });

    it.each([
      { what: "hard links", flags: "-al", name: "data", platform: "linux" },
      {
        what: "pointers to the original's sockets",
        flags: "-a",
        name: "x".repeat(100),
        platform: "darwin",
      },
    ])(
      "becomes an independent store even if it contains $what",
      async ({ flags, name, platform }) => {
        const dataDir = join(scratchFolder(), name);
        const original = await startedProcess(dataDir, { platform });
        await original.call("put", "key", "original");
        const copied = copy(flags, dataDir, original);

        const clones = await Promise.all([1, 2].map(() => startedProcess(copied, { platform })));
        for (const clone of clones) await clone.call("put", "key", "copy");
        const newcomer = await startedProcess(dataDir, { platform });
        expect(await newcomer.call("hostPid")).toBe(original.pid);
        await original.end("kill");
        expect(await newcomer.call("get", "key")).toBe("original");
      },
    );

    it("frees its copies of the locks held by the original's processes, in a single-node cluster", async () => {
      const dataDir = join(scratchFolder(), "data");
      const holder = await startedProcess(dataDir);
      await holder.call("lock", "job");
      const clone = await startedProcess(copy("-a", dataDir, holder));
      await clone.call("lock", "job", 15_000);
      expect(holder.lostLocks).toEqual([]);
    });

    it("opens on macOS even if its path is too long to connect to the sockets left by a crash", async () => {
      const folder = scratchFolder();
      const [dataDir, moved] = [join(folder, "data"), join(folder, "x".repeat(100))];
      const first = await startedProcess(dataDir, { platform: "darwin" });
      await first.call("lock", "job");
      await first.end("kill");
      renameSync(dataDir, moved);
      const second = await startedProcess(moved, { platform: "darwin" });
      await second.call("lock", "job", 15_000);
      expect(
        readdirSync(join(moved, "lock")).filter((name) => /^[0-9a-f]{16}$/.test(name)),
      ).toHaveLength(1);
    });
  },
);
