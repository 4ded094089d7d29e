// @group processes
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { freePort, removeInUse as remove } from "../../tools/harness/index.ts";
import { command, filesIn, scratchFolder, small, startedProcess } from "./engine-processes.ts";

const lost = { code: "DATA_DIR_LOST" };
const empty = (path: string): void => {
  for (const name of readdirSync(path)) remove(join(path, name));
};
const losses = [
  { what: "deleted", lose: remove, says: "was deleted" },
  { what: "moved", lose: (path: string) => renameSync(path, `${path}.old`), says: "data.old" },
];

describe.skipIf(process.platform !== "linux")(
  "an engine whose directory disappears (needs Linux, which lets open files be removed)",
  () => {
    describe.each(losses)("$what", ({ lose, says }) => {
      it.each([
        { kind: "embedded", count: 1 },
        { kind: "threaded", count: 1 },
        { kind: "shared", count: 3 },
      ] as const)(
        "stops in every idle process and releases their locks: $kind",
        async ({ kind, count }) => {
          const dataDir = join(scratchFolder(), "data");
          const all = await Promise.all(
            Array.from({ length: count }, () => startedProcess(dataDir, { kind })),
          );
          for (const each of all) await each.call("lock", `job-${each.pid}`);
          lose(dataDir);
          for (const each of all) {
            await expect.poll(() => each.closed).toMatchObject(lost);
            expect(each.closed?.message).toContain(says);
            await expect.poll(() => each.lostLocks).toEqual([`job-${each.pid}`]);
            await expect(each.call("put", "key", "value")).rejects.toMatchObject({
              ...lost,
              outcome: "rejected",
            });
          }
          expect(existsSync(dataDir)).toBe(false);
        },
      );

      it("makes `d-engine start` exit with code 6, which prevents an automatic restart", async () => {
        const dataDir = join(scratchFolder(), "data");
        const node = await command(
          "start",
          "--data-dir",
          dataDir,
          "-l",
          `127.0.0.1:${await freePort()}`,
        ).ready();
        lose(dataDir);
        expect(await node.exited).toMatchObject({
          status: 6,
          stderr: expect.stringContaining(says),
        });
      });
    });

    it.each(["linux", "darwin"])(
      "does not acknowledge a write to a deleted log file (platform: %s)",
      async (platform) => {
        const dataDir = scratchFolder();
        const engine = await startedProcess(dataDir, { kind: "embedded", platform });
        await engine.call("put", "before", "value");
        remove(join(dataDir, "log"));
        await expect(engine.call("put", "after", "value")).rejects.toThrow(/\.log was deleted/);
      },
    );

    it.each(["linux", "darwin"])(
      "never modifies a backup that is restored to the same path (platform: %s)",
      async (platform) => {
        const folder = scratchFolder();
        const [dataDir, backup] = [join(folder, "data"), join(folder, "backup")];
        await (await EmbeddedEngine.start(dataDir, small)).close();
        cpSync(dataDir, backup, { recursive: true });
        const before = filesIn(backup);
        const all = [
          await startedProcess(dataDir, { platform }),
          await startedProcess(dataDir, { platform }),
        ];
        // Each put fills an eighth of a log file, so new files are created constantly.
        const writing = all.map(async (each) => {
          for (;;) await each.call("put", "key", "x".repeat(8_000));
        });
        const ended = Promise.allSettled(writing);
        await all[1]!.call("put", "key", "value");
        for (const each of all) each.signal("SIGSTOP");
        renameSync(dataDir, `${dataDir}.old`);
        for (const each of all) each.signal("SIGCONT");
        // Without /proc/self/fd paths, an operation that passed its check may still be in flight.
        if (platform === "darwin") await all[0]!.call("hostPid");
        renameSync(backup, dataDir);

        await ended;
        for (const each of all) await expect.poll(() => each.closed).toMatchObject(lost);
        for (const each of all) await each.end("idle");
        expect(filesIn(dataDir)).toEqual(before);
      },
    );

    it.each([
      { what: "a new store", isRestored: false, mayHost: true },
      { what: "a restored copy", isRestored: true, mayHost: true },
      { what: "a restored copy, as a guest only", isRestored: true, mayHost: false },
    ])("does not continue with $what at the same path", async ({ isRestored, mayHost }) => {
      const folder = scratchFolder();
      const [dataDir, backup] = [join(folder, "data"), join(folder, "backup")];
      await (await EmbeddedEngine.start(dataDir, small)).close();
      cpSync(dataDir, backup, { recursive: true });
      const host = await startedProcess(dataDir);
      const guest = await startedProcess(dataDir, { settings: { mayHost } });
      guest.signal("SIGSTOP");
      await host.end("kill");
      empty(dataDir);
      if (isRestored) cpSync(backup, dataDir, { recursive: true });
      await using other = await EmbeddedEngine.start(dataDir, small);

      const put = guest.call("put", "key", "value");
      guest.signal("SIGCONT");
      await expect(put).rejects.toMatchObject(lost);
      expect(await other.client().get("key")).toBeUndefined();
    });

    it("lets the process start a new engine on a recreated directory", async () => {
      const dataDir = join(scratchFolder(), "data");
      await using first = await SharedEngine.start(dataDir, small);
      await first.client().put("key", "value");
      remove(dataDir);
      await using second = await SharedEngine.start(dataDir, small);
      expect(await first.closed).toMatchObject(lost);
      expect(await second.client().get("key")).toBeUndefined();
    });

    it.each(["linux", "darwin"])(
      "keeps running when only a symlink to the directory is removed (platform: %s)",
      async (platform) => {
        const folder = scratchFolder();
        const [dataDir, link] = [join(folder, "data"), join(folder, "link")];
        mkdirSync(dataDir);
        symlinkSync(dataDir, link);
        const [host, guest] = [
          await startedProcess(link, { platform }),
          await startedProcess(link, { platform }),
        ];
        rmSync(link);
        for (let put = 0; put < 30; put++) await host.call("put", "key", "x".repeat(8_000));
        await host.end("kill");
        await guest.call("put", "key", "value", 30_000);
        expect([guest.closed, existsSync(link)]).toEqual([undefined, false]);
      },
    );
  },
);

describe.skipIf(process.platform !== "linux")(
  "a cleanup job that deletes old files (needs Linux, which lets open files be removed)",
  () => {
    async function usedDirectory(settings: object) {
      const dataDir = scratchFolder();
      const host = await startedProcess(dataDir, { settings });
      const guest = await startedProcess(dataDir, { settings });
      const matching = (pattern: RegExp) =>
        Object.keys(filesIn(dataDir))
          .filter((name) => pattern.test(name))
          .sort();
      const write = () => host.call("put", "key", "x".repeat(8_000));
      for (let put = 0; put < 70; put++) await write();
      return { dataDir, host, guest, matching, write };
    }

    it.each([
      { what: "the identity", pattern: /^identity\.json$/, at: 0 },
      { what: "the oldest log file", pattern: /\.log$/, at: 0 },
      { what: "the next log file", pattern: /\.log$/, at: -1 },
      { what: "the page files", pattern: /\.pages$/, at: undefined },
      { what: "the root", pattern: /\.root$/, at: undefined },
    ])("stops both the host and the guest process if it deletes $what", async ({ pattern, at }) => {
      // Without a tail, the oldest log file is purged after a checkpoint, so deleting it is harmless.
      const keeping = { snapshotEntries: 50, logTailBytes: 2 ** 30 };
      const { dataDir, host, guest, matching } = await usedDirectory(keeping);
      await host.call("saveSnapshot");
      const names = at === undefined ? matching(pattern) : [matching(pattern).at(at)!];
      // The engine may still be removing the files that the snapshot has replaced.
      for (const name of names) rmSync(join(dataDir, name), { force: true });
      for (const each of [host, guest]) {
        await expect.poll(() => each.closed).toMatchObject(lost);
        expect(names.some((name) => each.closed?.message?.includes(name))).toBe(true);
      }
    });

    it("does no harm if it deletes spare log files", async () => {
      const purging = { snapshotEntries: 20, logTailBytes: 0 };
      const { dataDir, host, matching, write } = await usedDirectory(purging);
      while (matching(/\.spare$/).length === 0) await write();
      for (const name of matching(/\.spare$/)) rmSync(join(dataDir, name), { force: true });
      for (let put = 0; put < 30; put++) await write();
      expect(host.closed).toBeUndefined();
    });
  },
);
