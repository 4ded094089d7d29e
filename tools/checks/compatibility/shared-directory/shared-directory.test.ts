import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { DIRECTORY_FORMAT } from "../../../../packages/storage/src/directory/identity-file.js";
import { buildOf, commitOf } from "../../../faults/chaos/versions/old-build.js";
import { isBeforeRelease } from "../../before-release.js";
import { runTool } from "../../packages/run-tool.js";
import { skipUntilRelease } from "../../release-only.js";
import { sample } from "../../sample.js";
import { RELEASES } from "../releases.mjs";
import { storedFormat } from "../stored-data/stored-format.js";
import { AppProcess } from "./app-process.js";

// Runs a release and this checkout on one data directory. The tests use only the public API and the
// CLI and inspect only the directory's format, so they do not depend on how it is locked.

const root = join(import.meta.dirname, "..", "..", "..", "..");
/** The first run installs and compiles the release. */
const buildTimeoutMs = 600_000;
const locked = { code: "DATA_DIR_LOCKED" };
const tooNew = {
  code: "VERSION_MISMATCH",
  message: expect.stringMatching(/format 2.* a newer .*; the data is unharmed/),
};
/** Locks have a one-hour TTL, so only the holder's death can free one this quickly. */
const lockPassesWithinMs = 5_000;
const newest = RELEASES.at(-1)!;
/** The last release with format 1, and the only one whose workers lack steps. */
const lastWithoutSteps = RELEASES.filter(({ hasSteps }) => !hasSteps).at(-1)!;
/** Each release must be built and takes minutes, so CI takes the one that its upgrade needs too. */
const releases = isBeforeRelease ? RELEASES : sample([newest, lastWithoutSteps]);

describe.each(releases)(
  "a data directory shared by version $version and this checkout",
  (release) => {
    const checkouts = { old: "", new: root };
    const isConverted = release.formats.directory < DIRECTORY_FORMAT;
    /** Declares a test of something that all releases do alike, so that CI needs only the newest. */
    const itAlike = it.runIf(isBeforeRelease || release === newest);
    let dataDir: string;

    beforeAll(async () => {
      const commit = await commitOf(release.commit, root).catch(() => undefined);
      if (commit === undefined) return;
      checkouts.old = (
        await buildOf(commit, { root, folder: join(root, ".chaos", "versions") })
      ).root;
    }, buildTimeoutMs);

    beforeEach((context) => {
      const why = `this clone does not have commit ${release.commit}; run git fetch --unshallow`;
      context.skip(checkouts.old === "", why);
      const folder = mkdtempSync(join(tmpdir(), "d-engine-mixed-"));
      // Registered first, so it runs after the processes are killed.
      onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
      dataDir = join(folder, "data");
    });

    type Version = keyof typeof checkouts;
    const spawn = (version: Version) => AppProcess.spawn(checkouts[version]);
    const share = async (
      version: Version,
      options: { mayHost?: boolean; cacheBytes?: number } = {},
    ) => {
      const app = await spawn(version);
      await app.call("startShared", dataDir, options);
      return app;
    };
    const embed = async (version: Version) => {
      const app = await spawn(version);
      await app.call("startEmbedded", dataDir);
      return app;
    };
    /**
     * Starts a host on a directory that the release can take over. A new host would create or
     * convert to format 2, so it inherits the directory, and an old guest stays.
     */
    const hostForBoth = async (version: Version) => {
      if (version === "old" || !isConverted) return await share(version);
      const creator = await share("old");
      const [host] = await Promise.all([share("new"), share("old", { mayHost: false })]);
      await creator.close();
      await agreedHost([host]);
      return host;
    };
    /** Opens a directory that its last user has left. A release cannot open a newer format. */
    const reopen = async (app: AppProcess) => {
      if (app.checkout === root || !isConverted)
        return await app.call("startEmbedded", dataDir).then(() => app);
      await expect(app.call("startEmbedded", dataDir)).rejects.toMatchObject(tooNew);
      return await embed("new");
    };
    const cli = (version: Version, ...args: string[]) => {
      const program = ["lib/cli.cjs", "packages/d-engine/bin/d-engine.js"]
        .map((path) => join(checkouts[version], path))
        .find(existsSync)!;
      const [command, ...rest] = args;
      const line = [program, ...command!.split(" "), "--data-dir", dataDir, ...rest];
      return runTool(process.execPath, line, { env: { PATH: process.env.PATH } });
    };

    describe.each([
      ["old", "new"],
      ["new", "old"],
    ] as const)(
      "with the %s version as the host and the %s version as the second process",
      (first, second) => {
        itAlike(
          "refuses a second EmbeddedEngine, even while the host is frozen, until the host dies",
          async () => {
            const [host, other] = await Promise.all([embed(first), spawn(second)]);
            await host.call("put", "key", "value");
            await expect(other.call("startEmbedded", dataDir)).rejects.toMatchObject(locked);
            host.signal("SIGSTOP");
            await expect(other.call("startEmbedded", dataDir)).rejects.toMatchObject(locked);
            host.signal("SIGCONT");
            expect(await host.call("get", "key")).toBe("value");

            await host.kill();
            expect(await (await reopen(other)).call("get", "key")).toBe("value");
          },
        );

        if (release.sharesDirectories || first === "new") {
          it("refuses an EmbeddedEngine until the hosting SharedEngine closes", async () => {
            const [host, other] = await Promise.all([share(first), spawn(second)]);
            await host.call("put", "key", "value");
            await expect(other.call("startEmbedded", dataDir)).rejects.toMatchObject(locked);
            await host.close();
            expect(await (await reopen(other)).call("get", "key")).toBe("value");
          });
        }

        if (!release.sharesDirectories) return;

        it.each([
          ["a SharedEngine", share],
          ["an EmbeddedEngine", embed],
        ])("serves a guest process, and commands run with --data-dir from %s", async (_, start) => {
          const host = await start(first);
          const guest = await share(second);
          await guest.call("put", "from guest", "1");
          expect(await host.call("get", "from guest")).toBe("1");
          expect(await cli(second, "get", "from guest")).toBe("1\n");
          await cli(second, "put", "from command", "2");
          expect(await guest.call("get", "from command")).toBe("2");
          expect(JSON.parse(await cli(second, "member list", "--json"))).toMatchObject({
            leaderId: 1,
          });
          const child = [process.execPath, "--print", "process.env.D_ENGINE_NAME"];
          expect(await cli(second, "lock", "job", "--", ...child)).toBe("job\n");
          expect(await agreedHost([host, guest])).toBe(host);
        });

        itAlike.each(["kill", "close"] as const)(
          "hands over to the guest process after %s, and loses no acknowledged write",
          async (leave) => {
            const host = await hostForBoth(first);
            const guest = await share(second);
            expect(await agreedHost([host, guest])).toBe(host);
            await Promise.all([host, guest].map((app) => app.call("startWriting")));
            await moreWrites([host, guest]);
            await host[leave]();
            expect(await agreedHost([guest])).toBe(guest);
            // The first version comes back, now as a guest.
            const returned = await share(first);
            await returned.call("startWriting");
            await moreWrites([guest, returned]);
            expect(await agreedHost([guest, returned])).toBe(guest);
            await expectAllWrites([guest, returned], [host]);
            expectOneHostAtATime([host, guest, returned], 2);
          },
        );

        itAlike(
          "serves a guest process with mayHost: false, and tells it which process is the host",
          async () => {
            await (await share(first)).close();
            const host = await share(first);
            const guest = await share(second, { mayHost: false });
            expect(await agreedHost([host, guest])).toBe(host);
          },
        );

        itAlike("immediately releases the lock of a guest process that was killed", async () => {
          const host = await share(first);
          const guest = await share(second);
          const token = await guest.call("lock", "job");
          expect(await host.call("isLocked", "job")).toBe(true);
          expect(await takeLockFrom(guest, host, "job")).toBeGreaterThan(token);
        });

        it("immediately releases a killed host's lock and keeps the lock of a live guest process", async () => {
          const host = await hostForBoth(first);
          const [successor, bystander] = await Promise.all([
            share(second),
            share(first, { mayHost: false }),
          ]);
          await Promise.all([host.call("lock", "of host"), bystander.call("lock", "of guest")]);
          await takeLockFrom(host, successor, "of host");
          expect(await agreedHost([successor, bystander])).toBe(successor);
          expect(await successor.call("isLocked", "of guest")).toBe(true);
          // The new host also watches the guests that it has inherited.
          await takeLockFrom(bystander, successor, "of guest");
        });

        if (!release.hasJobs) return;

        it("runs every job once, with its data, while workers of both versions share the queues", async () => {
          const apps = [await hostForBoth(first), await share(second)] as const;
          await Promise.all(apps.map((app) => app.call("openQueues")));
          await Promise.all([shareQueue(apps, "queue"), shareQueue(apps, "bullmq")]);
          expect(await agreedHost(apps)).toBe(apps[0]);
          await apps[0].kill();
          expect(Object.keys(await apps[1].call("jobResults", "queue"))).toHaveLength(12);
        });

        if (release.hasSteps) {
          it("finishes the jobs that the host's worker has paused, and repeats no step", async () => {
            const [pausing, resuming] = [await share(first), await share(second)];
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

          it.runIf(release.version === "0.4.0")(
            "holds back new features while an old worker is registered",
            async () => {
              const apps = { [first]: await share(first), [second]: await share(second) };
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
            },
          );
          return;
        }

        it("keeps jobs that use new features from an old worker, which still runs the others", async () => {
          const apps = [await share(first), await share(second)];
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
          it("does not count an attempt for a job that an old worker has taken from its group", async () => {
            const [old, recent] = [await share("old"), await share("new")];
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

          it("leaves the last attempt of a dead worker with onFailed to a new worker", async () => {
            const old = await share("old");
            const [dying, recent] = await Promise.all([share("new"), share("new")]);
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

        it("shares the queues with an old worker that joins after the first exchange", async () => {
          const host = await share(first);
          await host.call("openQueues");
          await host.call("addToOtherQueue");
          const apps = [host, await share(second)] as const;
          await apps[1].call("openQueues");
          await Promise.all([shareQueue(apps, "queue"), shareQueue(apps, "bullmq")]);
        });
      },
    );

    itAlike(
      "can be opened by at most one of several EmbeddedEngines that start concurrently",
      async () => {
        const apps = await Promise.all((["old", "new", "old", "new"] as const).map(spawn));
        let opened = 0;
        for (let round = 0; round < 10; round++) {
          // Use a new directory, since the release cannot open one that this checkout has had.
          const outcomes = await Promise.allSettled(
            apps.map((app) => app.call("startEmbedded", `${dataDir}-${round}`)),
          );
          const winners = apps.filter((_, at) => outcomes[at]!.status === "fulfilled");
          expect(winners.length).toBeLessThanOrEqual(1);
          for (const [at, outcome] of outcomes.entries()) {
            if (outcome.status === "fulfilled") continue;
            // 0.1.0 reports an I/O error if the winner cleans up during its own locking attempt, even
            // when the winner is also 0.1.0. Later versions retry.
            const isFirstRelease = release.version === "0.1.0" && apps[at]!.checkout !== root;
            if (isFirstRelease && /^locking .* ENOENT/.test(outcome.reason.message)) continue;
            expect(outcome.reason).toMatchObject(locked);
          }
          opened += winners.length;
          await winners[0]?.close();
          apps.push(apps.shift()!);
        }
        expect(opened).toBeGreaterThan(0);
      },
    );

    /** Saves a backup with this checkout, and continues in the directory that `version` makes of it. */
    const restoreWith = async (version: Version) => {
      const file = `${dataDir}.snapshot`;
      await cli("new", "snapshot save", file);
      dataDir += "-restored";
      await cli(version, "snapshot restore", file);
    };

    it("goes back to the release through a backup", async () => {
      const host = await embed("new");
      await host.call("put", "key", "value");
      await restoreWith("old");
      expect(await (await embed("old")).call("get", "key")).toBe("value");
    });

    it.runIf(release.hasJobs)("goes back with its jobs, through backups", async () => {
      const host = await share("new");
      await host.call("openQueues");
      await host.call("addJobs", "queue", [{ id: "waiting", data: {} }]);
      await host.call("addToOtherQueue");
      await host.close();
      // Sessions hold the results of exchanges, which 0.3.0 cannot read. A restore drops them.
      if (release.version === "0.3.0") await restoreWith("new");
      await restoreWith("old");
      const old = await embed("old");
      await old.call("openQueues");
      await old.call("work", "queue");
      await expect.poll(() => old.call("jobRuns", "queue")).toEqual([{ id: "waiting", data: {} }]);
    });

    if (!release.sharesDirectories) return;

    it.runIf(isConverted)(
      "keeps format 1 while an old process lives, and is converted after the last one",
      async () => {
        const large = "x".repeat(500_000);
        const first = await share("old");
        const upgraded = await share("new", { cacheBytes: 2 ** 20 });
        const last = await share("old", { mayHost: false });
        await Promise.all([upgraded, last].map((app) => app.call("startWriting")));
        await first.close();
        await agreedHost([upgraded, last]);
        // The release must open this checkout's snapshot, and ignore the pages that overflow its cache.
        for (let at = 0; at < 6; at++) await upgraded.call("put", `large/${at}`, large);
        await expect.poll(() => existsSync(join(dataDir, "pages"))).toBe(true);
        await upgraded.call("saveSnapshot");
        await moreWrites([upgraded, last]);
        expect(storedFormat(dataDir)).toBe(1);

        const rolledBack = await share("old");
        await upgraded.kill();
        await agreedHost([rolledBack, last]);
        expect(await rolledBack.call("get", "large/0")).toBe(large);
        const again = await share("new");
        await moreWrites([last]);
        await last.close();
        await rolledBack.kill();
        await expect.poll(() => storedFormat(dataDir)).toBe(2);
        await expectAllWrites([again], [upgraded, last]);

        await again.close();
        await expect(share("old")).rejects.toMatchObject(tooNew);
        await expectAllWrites([await share("new")], [upgraded, last]);
      },
    );

    itAlike.for([
      ["a short path", ""],
      ["a path too long for a socket", "-".repeat(120)],
    ])(
      "has one host at a time while both versions compete for %s",
      async ([, suffix], { skip }) => {
        // The long path is the harder case. The tests above use a short one.
        if (suffix === "") skipUntilRelease(skip);
        dataDir += suffix;
        const versions = ["old", "new", "old", "new"] as const;
        let alive = await Promise.all(versions.map(spawn));
        // This checkout would create format 2. The old guest keeps it from converting.
        const creator = await share("old");
        await share("old", { mayHost: false });
        await creator.close();
        await Promise.all(alive.map((app) => app.call("startShared", dataDir)));
        await Promise.all(alive.map((app) => app.call("startWriting")));
        const all = [...alive];
        for (const leave of ["kill", "close", "kill", "kill", "close", "kill"] as const) {
          const host = await agreedHost(alive);
          await moreWrites(alive);
          // Replace the host with the same version, so that both versions keep competing.
          const replacement = await share(host.checkout === root ? "new" : "old");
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
      },
    );
  },
);

/** Waits until all processes agree on which of them is the host. */
async function agreedHost(apps: readonly AppProcess[]): Promise<AppProcess> {
  let host: AppProcess | undefined;
  const disagreement = async () => {
    const pids = await Promise.all(apps.map((app) => app.call("hostPid")));
    host = apps.find(({ pid }) => pids.every((named) => named === pid));
    return host === undefined ? pids : undefined;
  };
  await expect.poll(disagreement).toBeUndefined();
  return host!;
}

/** Waits until each of these processes has had more writes acknowledged. */
async function moreWrites(apps: readonly AppProcess[]): Promise<void> {
  const progress = apps.map(async (app) => {
    const before = app.acknowledged.length;
    const count = async () => {
      // Rejects with the process's output if a failed write has crashed it.
      await app.call("hostPid");
      return app.acknowledged.length;
    };
    await expect.poll(count).toBeGreaterThan(before + 5);
  });
  await Promise.all(progress);
}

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
  let token: number | undefined;
  const taken = waiter.call("lock", name).then((granted) => {
    token = granted;
  });
  // If the lock is never granted, let the poll below report it.
  taken.catch(() => undefined);
  await holder.kill();
  await expect.poll(() => token, { timeout: lockPassesWithinMs }).toBeDefined();
  return token!;
}

/**
 * Lets two workers compete for the jobs of a queue. Each round has two jobs of one producer, and a
 * worker keeps its job until both have one, so each version runs jobs that the other has added.
 */
async function shareQueue(apps: readonly AppProcess[], library: "queue" | "bullmq"): Promise<void> {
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
