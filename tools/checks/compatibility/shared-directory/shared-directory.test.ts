// @group interop
import { beforeAll, describe, type ExpectStatic, expect, test } from "vitest";
import {
  buildLastRelease,
  LAST_RELEASE,
  MISSING_COMMIT,
} from "../../../faults/chaos/versions/old-build.ts";
import { ROOT } from "../../../harness/index.ts";
import type { AppProcess } from "./app-process.ts";
import { agreedHost, MixedDirectory, moreWrites } from "./mixed-directory.ts";

// Runs the last release and this checkout on one data directory. The tests use only the public API and the
// CLI, so they do not depend on how it is locked.

/** The first run compiles the release. */
const buildTimeoutMs = 600_000;
const locked = { code: "DATA_DIR_LOCKED" };
/** Locks have a one-hour TTL, so only the holder's death can free one this quickly. */
const lockPassesWithinMs = 5_000;

describe(`a data directory shared by ${LAST_RELEASE.version} and this checkout`, () => {
  let checkout: string | undefined;

  beforeAll(async () => {
    checkout = await buildLastRelease();
  }, buildTimeoutMs);

  const it = test.extend<{ dir: MixedDirectory }>({
    dir: async ({ skip }, use) => {
      skip(checkout === undefined, MISSING_COMMIT);
      await using dir = new MixedDirectory(checkout!);
      await use(dir);
    },
  }).concurrent;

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
        await other.call("startEmbedded", dir.dataDir);
        expect(await other.call("get", "key")).toBe("value");
      });

      it("refuses an EmbeddedEngine until the hosting SharedEngine closes", async ({ dir }) => {
        const [host, other] = await Promise.all([dir.share(first), dir.spawn(second)]);
        await host.call("put", "key", "value");
        await expect(other.call("startEmbedded", dir.dataDir)).rejects.toMatchObject(locked);
        await host.close();
        await other.call("startEmbedded", dir.dataDir);
        expect(await other.call("get", "key")).toBe("value");
      });

      const hosts = [
        ["a SharedEngine", "share"],
        ["an EmbeddedEngine", "embed"],
      ] as const;
      it.for(hosts)(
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
          await Promise.all([host, guest].map((app) => app.call("subscribe")));
          await guest.call("publish", "from guest");
          await host.call("publish", "from host");
          for (const app of [host, guest])
            expect(await app.call("receive", 2)).toEqual(["from guest", "from host"]);
        },
      );

      it.for(["kill", "close"] as const)(
        "hands over to the guest process after %s, and loses no acknowledged write",
        async (leave, { dir }) => {
          const host = await dir.share(first);
          const guest = await dir.share(second);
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

      it("serves a guest process with mayHost: false, and tells it which process is the host", async ({
        dir,
      }) => {
        await (await dir.share(first)).close();
        const host = await dir.share(first);
        const guest = await dir.share(second, { mayHost: false });
        expect(await agreedHost([host, guest])).toBe(host);
      });

      it("immediately releases the lock of a guest process that was killed", async ({ dir }) => {
        const host = await dir.share(first);
        const guest = await dir.share(second);
        const token = await guest.call("lock", "job");
        expect(await host.call("isLocked", "job")).toBe(true);
        expect(await takeLockFrom(guest, host, "job")).toBeGreaterThan(token);
      });

      it("immediately releases a killed host's lock and keeps the lock of a live guest process", async ({
        dir,
      }) => {
        const host = await dir.share(first);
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

      it("counts together, and leaves a log that the guest process can take over", async ({
        dir,
      }) => {
        const host = await dir.share(first);
        const guest = await dir.share(second);
        const counts = await Promise.all([host, guest].map((app) => app.call("count", 3)));
        expect(counts.flat().sort()).toEqual([1, 2, 3, 4, 5, 6]);
        await host.kill();
        expect(await agreedHost([guest])).toBe(guest);
        expect(await guest.call("count", 1)).toEqual([7]);
      });

      it("runs every job once, with its data, while workers of both versions share the queues", async ({
        dir,
        expect,
      }) => {
        const apps = [await dir.share(first), await dir.share(second)] as const;
        await Promise.all(apps.map((app) => app.call("openQueues")));
        await Promise.all([shareQueue(expect, apps, "queue"), shareQueue(expect, apps, "bullmq")]);
        expect(await agreedHost(apps)).toBe(apps[0]);
        await apps[0].kill();
        expect(Object.keys(await apps[1].call("jobResults", "queue"))).toHaveLength(12);
      });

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

      it("shares the queues with a worker that joins after the first exchange", async ({
        dir,
        expect,
      }) => {
        const host = await dir.share(first);
        await host.call("openQueues");
        await host.call("addToOtherQueue");
        const apps = [host, await dir.share(second)] as const;
        await apps[1].call("openQueues");
        await Promise.all([shareQueue(expect, apps, "queue"), shareQueue(expect, apps, "bullmq")]);
      });
    },
  );

  it("can be opened by at most one of several EmbeddedEngines that start concurrently", async ({
    dir,
  }) => {
    const apps = await Promise.all(
      (["old", "new", "old", "new"] as const).map((version) => dir.spawn(version)),
    );
    let opened = 0;
    for (let round = 0; round < 10; round++) {
      const outcomes = await Promise.allSettled(
        apps.map((app) => app.call("startEmbedded", `${dir.dataDir}-${round}`)),
      );
      const winners = apps.filter((_, at) => outcomes[at]!.status === "fulfilled");
      expect(winners.length).toBeLessThanOrEqual(1);
      for (const outcome of outcomes)
        if (outcome.status === "rejected") expect(outcome.reason).toMatchObject(locked);
      opened += winners.length;
      await winners[0]?.close();
      apps.push(apps.shift()!);
    }
    expect(opened).toBeGreaterThan(0);
  });

  it("goes back to the release through a backup", async ({ dir }) => {
    const host = await dir.embed("new");
    await host.call("put", "key", "value");
    await dir.restoreWith("old");
    expect(await (await dir.embed("old")).call("get", "key")).toBe("value");
  });

  it("goes back with its jobs, through backups", async ({ dir, expect }) => {
    const host = await dir.share("new");
    await host.call("openQueues");
    await host.call("addJobs", "queue", [{ id: "waiting", data: {} }]);
    await host.call("addToOtherQueue");
    await host.close();
    await dir.restoreWith("old");
    const old = await dir.embed("old");
    await old.call("openQueues");
    await old.call("work", "queue");
    await expect.poll(() => old.call("jobRuns", "queue")).toEqual([{ id: "waiting", data: {} }]);
  });

  it("takes over from an old host that has no backups", async ({ dir }) => {
    const old = await dir.share("old");
    const recent = await dir.share("new", { backupTo: `${dir.dataDir}-backups` });
    expect(await agreedHost([old, recent])).toBe(recent);
    expect(await old.call("hasBackups")).toBe(true);
  });

  it("has one host at a time while both versions compete for a path too long for a socket", async ({
    dir,
  }) => {
    // The long path is the harder case. The tests above use a short one.
    dir.dataDir += "-".repeat(120);
    const versions = ["old", "new", "old", "new"] as const;
    let alive = await Promise.all(versions.map((version) => dir.spawn(version)));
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
});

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
