import { existsSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, type ExpectStatic, expect, test } from "vitest";
import { DIRECTORY_FORMAT } from "../../../../src/store/storage/directory/identity-file.ts";
import { buildOf, commitOf } from "../../../faults/chaos/versions/old-build.ts";
import { ROOT } from "../../../harness/index.ts";
import { isBeforeRelease } from "../../thorough.ts";
import { RELEASES } from "../releases.mjs";
import { storedFormat } from "../stored-data/stored-format.ts";
import type { AppProcess } from "./app-process.ts";
import { agreedHost, MixedDirectory, moreWrites, type Version } from "./mixed-directory.ts";

// Runs each release and this checkout on one data directory. The tests use only the public API and the
// CLI and inspect only the directory's format, so they do not depend on how it is locked.
//
// Only a run before a release tries every scenario with every release. An ordinary run adds an older
// release to the last one where it differs: 0.1.0 cannot share a directory, 0.2.0 is the first that can
// and has format 1, 0.3.0 has jobs without steps, and 0.4.0 has steps without journals.

/** The first run compiles the release. */
const buildTimeoutMs = 600_000;
const locked = { code: "DATA_DIR_LOCKED" };
const tooNew = {
  code: "VERSION_MISMATCH",
  message: expect.stringMatching(/format 2.* a newer .*; the data is unharmed/),
};
/** Locks have a one-hour TTL, so only the holder's death can free one this quickly. */
const lockPassesWithinMs = 5_000;

// The last release goes first, because the others can be built with the packages that it installs.
describe.each(RELEASES.toReversed())(
  "a data directory shared by version $version and this checkout",
  (release) => {
    const isConverted = release.formats.directory < DIRECTORY_FORMAT;
    /** Whether to run a scenario that an ordinary run tries only with the last release and `older`. */
    const isLastOr = (...older: string[]) =>
      isBeforeRelease || release === RELEASES.at(-1) || older.includes(release.version);
    let checkout: string | undefined;

    beforeAll(async () => {
      const commit = await commitOf(release.commit, ROOT).catch(() => undefined);
      const folder = join(ROOT, ".chaos", "versions");
      checkout = commit && (await buildOf(commit, { root: ROOT, folder })).root;
    }, buildTimeoutMs);

    const it = test.extend<{ dir: MixedDirectory }>({
      dir: async ({ skip }, use) => {
        skip(checkout === undefined, `needs commit ${release.commit}; run git fetch --unshallow`);
        await using dir = new MixedDirectory(checkout!);
        await use(dir);
      },
    }).concurrent;

    /**
     * Starts a host on a directory that the release can take over. A new host would create or
     * convert to format 2, so it inherits the directory, and an old guest stays.
     */
    const hostForBoth = async (dir: MixedDirectory, version: Version) => {
      if (version === "old" || !isConverted) return await dir.share(version);
      const creator = await dir.share("old");
      const [host] = await Promise.all([dir.share("new"), dir.share("old", { mayHost: false })]);
      await creator.close();
      await agreedHost([host]);
      return host;
    };
    /** Opens a directory that its last user has left. A release cannot open a newer format. */
    const reopen = async (dir: MixedDirectory, app: AppProcess) => {
      if (app.checkout === ROOT || !isConverted)
        return await app.call("startEmbedded", dir.dataDir).then(() => app);
      await expect(app.call("startEmbedded", dir.dataDir)).rejects.toMatchObject(tooNew);
      return await dir.embed("new");
    };

    describe.each([
      ["old", "new"],
      ["new", "old"],
    ] as const)(
      "with the %s version as the host and the %s version as the second process",
      (first, second) => {
        it("refuses a second EmbeddedEngine, even while the host is frozen, until the host dies", async ({
          dir,
        }) => {
          const [host, other] = await Promise.all([dir.embed(first), dir.spawn(second)]);
          await host.call("put", "key", "value");
          await expect(other.call("startEmbedded", dir.dataDir)).rejects.toMatchObject(locked);
          host.signal("SIGSTOP");
          await expect(other.call("startEmbedded", dir.dataDir)).rejects.toMatchObject(locked);
          host.signal("SIGCONT");
          expect(await host.call("get", "key")).toBe("value");

          await host.kill();
          expect(await (await reopen(dir, other)).call("get", "key")).toBe("value");
        });

        if (isLastOr("0.1.0") && (release.sharesDirectories || first === "new")) {
          it("refuses an EmbeddedEngine until the hosting SharedEngine closes", async ({ dir }) => {
            const [host, other] = await Promise.all([dir.share(first), dir.spawn(second)]);
            await host.call("put", "key", "value");
            await expect(other.call("startEmbedded", dir.dataDir)).rejects.toMatchObject(locked);
            await host.close();
            expect(await (await reopen(dir, other)).call("get", "key")).toBe("value");
          });
        }

        if (!release.sharesDirectories) return;

        const hosts = [
          ["a SharedEngine", "share"],
          ["an EmbeddedEngine", "embed"],
        ] as const;
        it.for(isLastOr() ? hosts : hosts.slice(0, 1))(
          "serves a guest process, and commands run with --data-dir from %s",
          async ([, start], { dir }) => {
            const host = await dir[start](first);
            const guest = await dir.share(second);
            await guest.call("put", "from guest", "1");
            expect(await host.call("get", "from guest")).toBe("1");
            expect(await dir.cli(second, "get", "from guest")).toBe("1\n");
            await dir.cli(second, "put", "from command", "2");
            expect(await guest.call("get", "from command")).toBe("2");
            expect(JSON.parse(await dir.cli(second, "member list", "--json"))).toMatchObject({
              leaderId: 1,
            });
            const child = [process.execPath, "--print", "process.env.D_ENGINE_NAME"];
            expect(await dir.cli(second, "lock", "job", "--", ...child)).toBe("job\n");
            expect(await agreedHost([host, guest])).toBe(host);
            if (first === "new" || release.hasChannels) return;
            const refusal = {
              code: "VERSION_MISMATCH",
              message: expect.stringMatching(/channels need/),
            };
            for (const call of ["publish", "subscribe"] as const)
              await expect(guest.call(call)).rejects.toMatchObject(refusal);
          },
        );

        if (isLastOr("0.2.0"))
          it.for(["kill", "close"] as const)(
            "hands over to the guest process after %s, and loses no acknowledged write",
            async (leave, { dir }) => {
              const host = await hostForBoth(dir, first);
              const guest = await dir.share(second);
              // Without an old process, the successor would convert before the old version is back.
              if (first === "old" && isConverted) await dir.share("old", { mayHost: false });
              expect(await agreedHost([host, guest])).toBe(host);
              await Promise.all([host, guest].map((app) => app.call("startWriting")));
              await moreWrites([host, guest]);
              await host[leave]();
              expect(await agreedHost([guest])).toBe(guest);
              // The first version comes back, now as a guest.
              const returned = await dir.share(first);
              await returned.call("startWriting");
              await moreWrites([guest, returned]);
              expect(await agreedHost([guest, returned])).toBe(guest);
              await expectAllWrites([guest, returned], [host]);
              expectOneHostAtATime([host, guest, returned], 2);
            },
          );

        if (isLastOr())
          it("serves a guest process with mayHost: false, and tells it which process is the host", async ({
            dir,
          }) => {
            await (await dir.share(first)).close();
            const host = await dir.share(first);
            const guest = await dir.share(second, { mayHost: false });
            expect(await agreedHost([host, guest])).toBe(host);
          });

        if (isLastOr())
          it("immediately releases the lock of a guest process that was killed", async ({
            dir,
          }) => {
            const host = await dir.share(first);
            const guest = await dir.share(second);
            const token = await guest.call("lock", "job");
            expect(await host.call("isLocked", "job")).toBe(true);
            expect(await takeLockFrom(guest, host, "job")).toBeGreaterThan(token);
          });

        if (isLastOr("0.2.0"))
          it("immediately releases a killed host's lock and keeps the lock of a live guest process", async ({
            dir,
          }) => {
            const host = await hostForBoth(dir, first);
            const [successor, bystander] = await Promise.all([
              dir.share(second),
              dir.share(first, { mayHost: false }),
            ]);
            await Promise.all([host.call("lock", "of host"), bystander.call("lock", "of guest")]);
            await takeLockFrom(host, successor, "of host");
            expect(await agreedHost([successor, bystander])).toBe(successor);
            expect(await successor.call("isLocked", "of guest")).toBe(true);
            // The new host also watches the guests that it has inherited.
            await takeLockFrom(bystander, successor, "of guest");
          });

        if (isLastOr("0.2.0"))
          it("counts together, and leaves a log that the guest process can take over", async ({
            dir,
          }) => {
            const host = await hostForBoth(dir, first);
            const guest = await dir.share(second);
            const counts = await Promise.all([host, guest].map((app) => app.call("count", 3)));
            expect(counts.flat().sort()).toEqual([1, 2, 3, 4, 5, 6]);
            await host.kill();
            expect(await agreedHost([guest])).toBe(guest);
            expect(await guest.call("count", 1)).toEqual([7]);
          });

        if (!release.hasJobs) return;

        if (isLastOr("0.3.0"))
          it("runs every job once, with its data, while workers of both versions share the queues", async ({
            dir,
            expect,
          }) => {
            const apps = [await hostForBoth(dir, first), await dir.share(second)] as const;
            await Promise.all(apps.map((app) => app.call("openQueues")));
            await Promise.all([
              shareQueue(expect, apps, "queue"),
              shareQueue(expect, apps, "bullmq"),
            ]);
            expect(await agreedHost(apps)).toBe(apps[0]);
            await apps[0].kill();
            expect(Object.keys(await apps[1].call("jobResults", "queue"))).toHaveLength(12);
          });

        if (release.hasSteps) {
          it("finishes the jobs that the host's worker has paused, and repeats no step", async ({
            dir,
            expect,
          }) => {
            const [pausing, resuming] = [await dir.share(first), await dir.share(second)];
            await pausing.call("mixed", "workInSteps");
            for (const id of ["waiter", "parent", "long sleeper"]) {
              await resuming.call("mixed", "add", id);
              await expect.poll(() => resuming.call("mixed", "state", id)).toBe("delayed");
            }
            await pausing.call("mixed", "stop");
            await resuming.call("mixed", "send", "waiter");
            await resuming.call("mixed", "runAllNow");
            await resuming.call("mixed", "workInSteps");
            expect(await pausing.call("mixed", "result", "waiter")).toBe("sent");
            for (const id of ["parent", "long sleeper"])
              expect(await pausing.call("mixed", "result", id)).toBe("in steps");
            expect(await resuming.call("mixed", "runs")).toEqual(["child"]);
          });

          if (release.version === "0.4.0")
            it("holds back new features while an old worker is registered", async ({
              dir,
              expect,
            }) => {
              const apps = { [first]: await dir.share(first), [second]: await dir.share(second) };
              const [old, recent] = [apps.old!, apps.new!];
              // This job takes up the old worker's only slot.
              await old.call("mixed", "add", "hangs");
              await old.call("mixed", "workInSteps");
              await expect.poll(() => old.call("mixed", "state", "hangs")).toBe("active");
              await recent.call("mixed", "workWithJournal");
              await recent.call("mixed", "add", "held");
              await expect
                .poll(() => recent.call("mixed", "reason", "held"))
                .toContain("older than 0.5.0");
              await expect.poll(() => old.call("mixed", "reason", "held")).toContain("sleeping");
              await expect(recent.call("mixed", "post", "held")).rejects.toMatchObject({
                code: "VERSION_MISMATCH",
              });
              expect(await recent.call("mixed", "runs")).toEqual([]);
              await old.call("mixed", "cancel", "hangs");
              await old.call("mixed", "abandon");
              await recent.call("mixed", "post", "held");
              await recent.call("mixed", "runAllNow");
              expect(await old.call("mixed", "result", "held")).toBe("posted");
            });
          return;
        }

        it("keeps jobs that use new features from an old worker, which still runs the others", async ({
          dir,
          expect,
        }) => {
          const apps = [await dir.share(first), await dir.share(second)];
          const [old, recent] = (first === "old" ? apps : apps.reverse()) as [
            AppProcess,
            AppProcess,
          ];
          await recent.call("mixed", "workInSteps");
          for (const id of ["sleeper", "waiter", "parent"]) {
            await old.call("mixed", "add", id);
            await expect.poll(() => recent.call("mixed", "runs")).toContain(id);
          }
          // A closing worker would hand the parent back before it adds its child.
          await expect.poll(() => recent.call("mixed", "state", "parent")).toBe("delayed");
          await recent.call("mixed", "stop");
          const deduped = await recent.call("mixed", "add", "deduped", { dedupe: "key" });
          await recent.call("mixed", "add", "signaled");
          for (const id of ["waiter", "signaled"]) await recent.call("mixed", "send", id);
          await recent.call("mixed", "runAllNow");

          await old.call("mixed", "workPlainly");
          await recent.call("mixed", "add", "plain", { id: "plain", delayMs: 1 });
          expect(await old.call("mixed", "result", "plain")).toBe("plainly");
          expect(await old.call("mixed", "runs")).toEqual(["plain"]);
          await expect(old.call("mixed", "state", "waiter")).rejects.toMatchObject({
            code: "VERSION_MISMATCH",
          });

          await recent.call("mixed", "workInSteps");
          for (const id of ["sleeper", "parent", "signaled", deduped])
            expect(await recent.call("mixed", "result", id)).toBe("in steps");
          expect(await recent.call("mixed", "result", "waiter")).toBe("sent");
          expect(await old.call("mixed", "runs")).toEqual(["plain"]);
        });

        if (first === "old") {
          it("does not count an attempt for a job that an old worker has taken from its group", async ({
            dir,
            expect,
          }) => {
            const [old, recent] = [await dir.share("old"), await dir.share("new")];
            await recent.call("mixed", "add", "plain", { group: "g" });
            const id = await recent.call("mixed", "add", "next", {
              group: "g",
              dedupe: "key",
              attempts: 1,
            });
            await old.call("mixed", "workPlainly");
            await expect.poll(() => recent.call("mixed", "state", id)).toBe("active");
            await recent.call("mixed", "workInSteps");
            expect(await recent.call("mixed", "result", id)).toBe("in steps");
            expect(await old.call("mixed", "runs")).toEqual(["plain"]);
          });

          it("leaves the last attempt of a dead worker with onFailed to a new worker", async ({
            dir,
            expect,
          }) => {
            const old = await dir.share("old");
            const [dying, recent] = await Promise.all([dir.share("new"), dir.share("new")]);
            await dying.call("mixed", "workInSteps");
            await old.call("mixed", "add", "hangs", { id: "hangs", attempts: 1 });
            await expect.poll(() => old.call("mixed", "state", "hangs")).toBe("active");
            await dying.kill();
            // A worker recovers jobs as it starts, and this one is due well after that.
            await old.call("mixed", "workPlainly");
            await old.call("mixed", "add", "plain", { id: "plain", delayMs: 500 });
            await old.call("mixed", "result", "plain");
            await recent.call("mixed", "workInSteps");
            await expect.poll(() => old.call("get", "failed/hangs")).toBe("noted");
            expect(await old.call("mixed", "state", "hangs")).toBe("failed");
          });
          return;
        }

        it("shares the queues with an old worker that joins after the first exchange", async ({
          dir,
          expect,
        }) => {
          const host = await dir.share(first);
          await host.call("openQueues");
          await host.call("addToOtherQueue");
          const apps = [host, await dir.share(second)] as const;
          await apps[1].call("openQueues");
          await Promise.all([
            shareQueue(expect, apps, "queue"),
            shareQueue(expect, apps, "bullmq"),
          ]);
        });
      },
    );

    if (isLastOr("0.1.0"))
      it("can be opened by at most one of several EmbeddedEngines that start concurrently", async ({
        dir,
      }) => {
        const apps = await Promise.all(
          (["old", "new", "old", "new"] as const).map((version) => dir.spawn(version)),
        );
        let opened = 0;
        for (let round = 0; round < 10; round++) {
          // Use a new directory, since the release cannot open one that this checkout has had.
          const outcomes = await Promise.allSettled(
            apps.map((app) => app.call("startEmbedded", `${dir.dataDir}-${round}`)),
          );
          const winners = apps.filter((_, at) => outcomes[at]!.status === "fulfilled");
          expect(winners.length).toBeLessThanOrEqual(1);
          for (const [at, outcome] of outcomes.entries()) {
            if (outcome.status === "fulfilled") continue;
            // 0.1.0 reports an I/O error if the winner cleans up during its own locking attempt, even
            // when the winner is also 0.1.0. Later versions retry.
            const isFirstRelease = release.version === "0.1.0" && apps[at]!.checkout !== ROOT;
            if (isFirstRelease && /: locking .* ENOENT/.test(outcome.reason.message)) continue;
            expect(outcome.reason).toMatchObject(locked);
          }
          opened += winners.length;
          await winners[0]?.close();
          apps.push(apps.shift()!);
        }
        expect(opened).toBeGreaterThan(0);
      });

    if (isLastOr("0.1.0"))
      it("goes back to the release through a backup", async ({ dir }) => {
        const host = await dir.embed("new");
        await host.call("put", "key", "value");
        await dir.restoreWith("old");
        expect(await (await dir.embed("old")).call("get", "key")).toBe("value");
      });

    if (release.hasJobs && isLastOr("0.3.0"))
      it("goes back with its jobs, through backups", async ({ dir, expect }) => {
        const host = await dir.share("new");
        await host.call("openQueues");
        await host.call("addJobs", "queue", [{ id: "waiting", data: {} }]);
        await host.call("addToOtherQueue");
        await host.close();
        // Sessions hold the results of exchanges, which 0.3.0 cannot read. A restore drops them.
        if (release.version === "0.3.0") await dir.restoreWith("new");
        await dir.restoreWith("old");
        const old = await dir.embed("old");
        await old.call("openQueues");
        await old.call("work", "queue");
        await expect
          .poll(() => old.call("jobRuns", "queue"))
          .toEqual([{ id: "waiting", data: {} }]);
      });

    if (!release.sharesDirectories) return;

    if (!isConverted)
      it("takes backups beside an old host that has none, or reports that it does not", async ({
        dir,
      }) => {
        const old = await dir.share("old");
        const recent = await dir.share("new", { backupTo: `${dir.dataDir}-backups` });
        const handsOver = release.version !== "0.4.0";
        expect(await agreedHost([old, recent])).toBe(handsOver ? recent : old);
        expect(await old.call("hasBackups")).toBe(handsOver);
        expect((await dir.cli("new", "status")).includes("asks for backups")).toBe(!handsOver);
      });

    if (!isConverted && isLastOr())
      it("is refused by the release after an addition to a counter, until it is restored", async ({
        dir,
      }) => {
        const host = await dir.share("new");
        await host.call("count", 2);
        const late = await dir.share("old");
        expect(await late.call("count", 1)).toEqual([3]);
        const next = await dir.share("new");
        await host.kill();
        expect(await next.call("count", 1)).toEqual([4]);
        expect(await agreedHost([late, next])).toBe(next);
        await late.close();
        await next.close();
        await expect(dir.embed("old")).rejects.toMatchObject({ code: "VERSION_MISMATCH" });
        await dir.restoreWith("old");
        expect(await (await dir.embed("old")).call("count", 1)).toEqual([5]);
      });

    if (isConverted)
      it("keeps format 1 while an old process lives, and is converted after the last one", async ({
        dir,
        expect,
      }) => {
        const large = "x".repeat(500_000);
        const first = await dir.share("old");
        const upgraded = await dir.share("new", { cacheBytes: 2 ** 20 });
        const last = await dir.share("old", { mayHost: false });
        await Promise.all([upgraded, last].map((app) => app.call("startWriting")));
        await first.close();
        await agreedHost([upgraded, last]);
        // The release must open this checkout's snapshot, and ignore the pages that overflow its cache.
        for (let at = 0; at < 6; at++) await upgraded.call("put", `large/${at}`, large);
        await expect.poll(() => existsSync(join(dir.dataDir, "pages"))).toBe(true);
        await upgraded.call("saveSnapshot");
        await moreWrites([upgraded, last]);
        expect(storedFormat(dir.dataDir)).toBe(1);

        const rolledBack = await dir.share("old");
        await upgraded.kill();
        await agreedHost([rolledBack, last]);
        expect(await rolledBack.call("get", "large/0")).toBe(large);
        const again = await dir.share("new");
        await moreWrites([last]);
        await last.close();
        await rolledBack.kill();
        await expect.poll(() => storedFormat(dir.dataDir)).toBe(2);
        await expectAllWrites([again], [upgraded, last]);

        await again.close();
        await expect(dir.share("old")).rejects.toMatchObject(tooNew);
        await expectAllWrites([await dir.share("new")], [upgraded, last]);
      });

    if (isLastOr("0.2.0"))
      it("has one host at a time while both versions compete for a path too long for a socket", async ({
        dir,
      }) => {
        // The long path is the harder case. The tests above use a short one.
        dir.dataDir += "-".repeat(120);
        const versions = ["old", "new", "old", "new"] as const;
        let alive = await Promise.all(versions.map((version) => dir.spawn(version)));
        // This checkout would create format 2. The old guest keeps it from converting.
        const creator = await dir.share("old");
        await dir.share("old", { mayHost: false });
        await creator.close();
        await Promise.all(alive.map((app) => app.call("startShared", dir.dataDir)));
        await Promise.all(alive.map((app) => app.call("startWriting")));
        const all = [...alive];
        for (const leave of ["kill", "close", "kill", "kill", "close", "kill"] as const) {
          const host = await agreedHost(alive);
          await moreWrites(alive);
          // Replace the host with the same version, so that both versions keep competing.
          const replacement = await dir.share(host.checkout === ROOT ? "new" : "old");
          await replacement.call("startWriting");
          all.push(replacement);
          await host[leave]();
          alive = [...alive.filter((app) => app !== host), replacement];
        }
        await agreedHost(alive);
        await moreWrites(alive);
        await expectAllWrites(
          alive,
          all.filter((app) => !alive.includes(app)),
        );
        expectOneHostAtATime(all, 7);
      });
  },
);

/** Checks that each live process sees every acknowledged write exactly once, at its revision. */
async function expectAllWrites(
  alive: readonly AppProcess[],
  gone: readonly AppProcess[],
): Promise<void> {
  await Promise.all(alive.map((app) => app.call("stopWriting")));
  const acknowledged = [...alive, ...gone].flatMap((app) => app.acknowledged);
  for (const app of alive) {
    const stored = await app.call("readWrites");
    const revisions = new Map(stored.map(({ key, revision }) => [key, revision]));
    expect(acknowledged.filter(({ key, revision }) => revisions.get(key) !== revision)).toEqual([]);
    expect(stored.filter(({ version }) => version !== 1)).toEqual([]);
  }
}

/** Checks that `count` processes have hosted, each only after its predecessor left. */
function expectOneHostAtATime(apps: readonly AppProcess[], count: number): void {
  const hosts = apps
    .filter(({ hostingSinceNs }) => hostingSinceNs !== undefined)
    .sort((a, b) => Number(a.hostingSinceNs! - b.hostingSinceNs!));
  const overlapping = hosts.slice(1).filter(({ hostingSinceNs }, at) => {
    const { leftAtNs } = hosts[at]!;
    return leftAtNs === undefined || hostingSinceNs! < leftAtNs;
  });
  expect(overlapping.map(({ pid }) => pid)).toEqual([]);
  expect(hosts).toHaveLength(count);
}

/** Kills the lock's holder while `waiter` waits for it, and returns the waiter's fencing token. */
async function takeLockFrom(holder: AppProcess, waiter: AppProcess, name: string): Promise<number> {
  const taken = waiter.call("lock", name);
  const killedMs = holder.kill().then(() => performance.now());
  const token = await taken;
  expect(performance.now() - (await killedMs)).toBeLessThan(lockPassesWithinMs);
  return token;
}

/**
 * Lets two workers compete for the jobs of a queue. Each round has two jobs of one producer, and a
 * worker keeps its job until both have one, so each version runs jobs that the other has added.
 */
async function shareQueue(
  expect: ExpectStatic,
  apps: readonly AppProcess[],
  library: "queue" | "bullmq",
): Promise<void> {
  const rounds = 6;
  const runs = () => Promise.all(apps.map((app) => app.call("jobRuns", library)));
  await Promise.all(apps.map((app) => app.call("work", library)));
  const added: { id: string; data: object }[] = [];
  for (let round = 0; round < rounds; round++) {
    const jobs = ["a", "b"].map((name) => ({
      id: `${round}-${name}`,
      data: { round, name, text: "значение 🔑" },
    }));
    added.push(...jobs);
    await apps[round % 2]!.call("addJobs", library, jobs);
    const counts = async () => (await runs()).map(({ length }) => length);
    await expect.poll(counts, { message: library }).toEqual([round + 1, round + 1]);
    await Promise.all(apps.map((app) => app.call("finishJob", library)));
  }
  const workerOf = (await runs()).flatMap((own, at) => own.map(({ id }) => [id, apps[at]!.pid]));
  for (const app of apps) {
    await expect.poll(() => app.call("jobResults", library)).toEqual(Object.fromEntries(workerOf));
  }
  expect((await runs()).flat().sort((a, b) => a.id.localeCompare(b.id))).toEqual(added);
}
