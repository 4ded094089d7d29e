// @group long
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { isWindows, skipAllIf } from "../../checks/platforms/skips.ts";
import type { AppProcess } from "./app-process.ts";
import { LIB, Stage } from "./stage.ts";
import { runFile } from "./system/loader.ts";
import { addressOf } from "./system/network.ts";
import { EPOCH_MS } from "./system/timers.ts";

skipAllIf(isWindows, "the simulated machine has Unix paths");

const address = (id: number) => `${addressOf(id)}:9081`;
const initialCluster = [1, 2, 3].map((id) => `${id}=${address(id)}`).join();

const startOn = (stage: Stage, nodeId: number, settings = {}) =>
  stage.startOn(nodeId, {
    nodeId,
    listen: address(nodeId),
    initialCluster,
    ...settings,
  });

/** Returns the hosts of three members, the leader's first. */
async function startCluster(stage: Stage, settings = {}): Promise<AppProcess[]> {
  const all = [1, 2, 3].map((id) => startOn(stage, id, settings));
  await stage.until(() => all.every(({ state }) => state === "running"));
  for (const one of all) await stage.run(one, ({ client }) => client.put("up", "", patiently));
  await stage.pass(1_000);
  const leads = all.map(({ engine }) => engine!.isLeader);
  return [...all.filter((_, at) => leads[at]), ...all.filter((_, at) => !leads[at])];
}

const patiently = { timeoutMs: 30_000 };
const idOf = ({ engine }: AppProcess) => engine!.identity.nodeId;

describe("an application on three members", () => {
  it("applies each write of a host once when the leader dies", async () => {
    using stage = new Stage();
    const [leader, follower] = await startCluster(stage);
    const count = async ({ client }: AppProcess, key: string) => {
      for (let at = 0; at < 50; at++) await client.put(key, "");
      return (await client.range(key)).entries[0]!.version;
    };
    const versions = stage.begin(follower!, (one) =>
      Promise.all(["a", "b", "c", "d"].map((key) => count(one, key))),
    );
    await stage.pass(50);
    stage.inflict(leader!, "kill");
    expect(await versions()).toEqual([50, 50, 50, 50]);
  });

  it("lets once wait for the first majority, but not for a later one", async () => {
    using stage = new Stage();
    const first = startOn(stage, 1);
    await stage.until(() => first.state === "running");
    const migrate = ({ client, library }: AppProcess) => library.once(client, "x", () => "done");
    const migrated = stage.begin(first, migrate);
    await stage.pass(60_000);
    const others = [2, 3].map((id) => startOn(stage, id));
    expect(await migrated()).toBe("done");
    for (const one of others) stage.inflict(one, "kill");
    await stage.pass(10_000);
    await expect(stage.run(first, migrate)).rejects.toMatchObject({ outcome: "rejected" });
  });

  it("tells a guest without a majority so, and does not blame its host", async () => {
    using stage = new Stage();
    const [leader, other, host] = await startCluster(stage);
    const guest = startOn(stage, idOf(host!));
    await stage.until(() => guest.state === "running");
    for (const one of [leader!, other!]) stage.inflict(one, "suspend", 120_000);
    await stage.pass(10_000);
    const calls = [
      ({ client }: AppProcess) => client.get("a"),
      ({ client, library }: AppProcess) => library.records(client, "r/").update("a", () => 1),
    ];
    for (const call of calls) {
      const error = await stage.run(guest, call).catch((thrown) => thrown);
      expect(error).toMatchObject({ code: "CLUSTER_UNAVAILABLE", outcome: "rejected" });
      expect(error.message).not.toContain("kill");
    }
  });

  it("fails a write within seconds on a machine that has no majority", async () => {
    using stage = new Stage();
    const [leader, other, host] = await startCluster(stage);
    for (const one of [leader!, other!]) stage.inflict(one, "kill");
    await stage.pass(8_000);
    const sinceMs = stage.nowMs;
    const writing = stage.run(host!, ({ client }) => client.put("a", ""));
    await expect(writing).rejects.toMatchObject({
      code: "CLUSTER_UNAVAILABLE",
      outcome: "rejected",
    });
    expect(stage.nowMs - sinceMs).toBeLessThan(5_500);
  });

  it.each(["kill", "stop"] as const)(
    "keeps the order of all writes through a %s of the leader",
    async (kind) => {
      using stage = new Stage(2);
      const [leader, follower, other] = await startCluster(stage);
      const guest = startOn(stage, idOf(other!));
      await stage.until(() => guest.state === "running");
      const writeAll = async (one: AppProcess) => {
        const puts = [];
        for (let at = 0; at < 300; at++) {
          puts.push(one.client.put(one.name, ""));
          await one.sleep(at < 200 ? 0.5 : 20);
        }
        return (await Promise.all(puts)).map(({ revision }) => revision);
      };
      const ends = [follower!, guest].map((one) => stage.begin(one, writeAll));
      await stage.pass(60);
      stage.inflict(leader!, kind);
      for (const end of ends) {
        const revisions = await end();
        expect(revisions).toEqual([...new Set(revisions)].sort((a, b) => a - b));
      }
    },
  );

  it("keeps the order of a follower's writes behind expired keys", async () => {
    using stage = new Stage(1);
    const [, follower] = await startCluster(stage);
    const last = await stage.run(follower!, async (one) => {
      const { client } = one;
      const expiresAt = Math.floor(EPOCH_MS + one.nowMs) + 1_000;
      const put = (at: number) =>
        ({ kind: "put", key: `cache/${at}`, value: "", expiresAt }) as const;
      await client
        .txn()
        .then(...Array.from({ length: 10_000 }, (_, at) => put(at)))
        .commit();
      await one.sleep(expiresAt - EPOCH_MS - one.nowMs);
      const clearing = client.txn().then({ kind: "delete", keys: { prefix: "cache/" } });
      await Promise.all([
        clearing.then({ kind: "put", key: "step", value: "1" }).commit(),
        client.put("step", "2"),
      ]);
      return await client.getString("step");
    });
    expect(last).toBe("2");
  });

  it("takes a follower three round trips for a transaction with a job, and two for the rest", async () => {
    const delayMs = 50;
    using stage = new Stage(delayMs);
    const [, follower] = await startCluster(stage);
    const trips = await stage.run(follower!, async (one) => {
      const { client, library } = one;
      const [books, mails] = [
        library.records<number>(client, "books/"),
        library.queue(client, "mails"),
      ];
      const order = (id: string) =>
        library.transact(client, async (tx) => {
          books.in(tx).put("a", (await books.in(tx).get("a"))! + 1);
          await mails.add(null, { id, tx });
        });
      const calls = [
        () => books.update("a", (value = 0) => value + 1),
        (id: string) => mails.add(null, { id }),
        order,
      ];
      const counts: number[] = [];
      for (const [at, call] of calls.entries()) {
        await call(`first ${at}`);
        await one.sleep(500);
        const sinceMs = one.nowMs;
        await call(`second ${at}`);
        counts.push(Math.round((one.nowMs - sinceMs) / (2 * delayMs)));
        await one.sleep(500);
      }
      return counts;
    });
    expect(trips).toEqual([2, 2, 3]);
  });

  it.each([false, true])(
    "adds a job once if all machines give its id at once (in a transaction: %s)",
    async (inTx) => {
      using stage = new Stage(5);
      const all = await startCluster(stage);
      const add =
        (id: string) =>
        ({ client, library }: AppProcess) => {
          const mails = library.queue(client, "mails");
          return inTx
            ? library.transact(client, (tx) => mails.add(null, { id, tx }))
            : mails.add(null, { id });
        };
      for (const one of all) await stage.run(one, add(one.name));
      const results = [];
      for (const end of all.map((one) => stage.begin(one, add("same")))) results.push(await end());
      expect(results.map(({ id, added }) => `${id} ${added}`).sort()).toEqual([
        "same false",
        "same false",
        "same true",
      ]);
    },
  );

  it.each([0, 1])(
    "lets the worker of member %i keep its job through a block of a minute",
    async (at) => {
      using stage = new Stage(1);
      const all = await startCluster(stage);
      const runs: string[] = [];
      const work = (one: AppProcess) =>
        void one.library.queue(one.client, "pdfs").work(async () => {
          runs.push(one.name);
          await one.sleep(2_000);
        });
      await stage.run(all[at]!, work);
      const { id } = await stage.run(all[2]!, ({ client, library }) =>
        library.queue(client, "pdfs").add(null),
      );
      await stage.pass(1_000);
      stage.inflict(all[at]!, "block", 60_000);
      await stage.run(all[2]!, work);
      await stage.run(all[2]!, ({ client, library }) => library.queue(client, "pdfs").result(id));
      expect(runs).toEqual([all[at]!.name]);
      expect(all[0]!.engine!.isLeader).toBe(true);
    },
  );

  it.each([0, 1])("ends no delay early because the clock of member %i is ahead", async (at) => {
    using stage = new Stage();
    const all = await startCluster(stage);
    const runsMs: number[] = [];
    const work = (one: AppProcess) =>
      void one.library.queue(one.client, "trials").work(() => runsMs.push(one.nowMs));
    all[at]!.system.machine.clockLeadMs = 3_600_000;
    await stage.run(all[at]!, work);
    const sinceMs = stage.nowMs;
    await stage.run(all[2]!, ({ client, library }) =>
      library.queue(client, "trials").add(null, { delayMs: 30_000 }),
    );
    await stage.until(() => runsMs.length > 0);
    expect(Math.round((runsMs[0]! - sinceMs) / 1_000)).toBe(30);
    const { problems } = await stage.run(all[2]!, ({ engine }) =>
      runFile(join(LIB, "console.cjs")).checkHealth(engine),
    );
    expect(problems[0]?.message).toMatch(`The clock of member ${idOf(all[at]!)} is`);
  });

  it.each([
    { name: "a concurrency limit of 6", concurrency: 6, jobs: 400 },
    { name: "a concurrency limit of 1", concurrency: 1, jobs: 400 },
    { name: "single delayed jobs", jobs: 1, everyMs: 100 },
    { name: "bursts of delayed jobs", jobs: 8, everyMs: 500 },
  ])(
    "gives each machine a fifth of the jobs or more with $name",
    async ({ concurrency, jobs, everyMs }) => {
      using stage = new Stage(2);
      const all = await startCluster(stage);
      const counts = [0, 0, 0];
      const queueOf = ({ client, library }: AppProcess) => library.queue(client, "work");
      if (concurrency) await stage.run(all[0]!, (one) => queueOf(one).configure({ concurrency }));
      for (const [at, process] of all.entries())
        await stage.run(
          process,
          (one) =>
            void queueOf(one).work(() => one.sleep(20).then(() => counts[at]!++), {
              concurrency: 8,
            }),
        );
      await stage.pass(500);
      const rounds = everyMs === undefined ? 1 : 15;
      for (let round = 0; round < rounds; round++) {
        const many = Array.from({ length: jobs }, () => ({ data: null, delayMs: everyMs && 200 }));
        await stage.run(all[1]!, (one) => queueOf(one).addMany(many));
        await stage.pass(everyMs ?? 0);
      }
      await stage.until(() => counts[0]! + counts[1]! + counts[2]! === rounds * jobs);
      expect(Math.min(...counts), String(counts)).toBeGreaterThanOrEqual((rounds * jobs) / 5);
    },
  );

  it("fills a concurrency limit although the other workers have one slot each", async () => {
    using stage = new Stage(2);
    const all = await startCluster(stage);
    const runs: Promise<void>[] = [];
    const queueOf = ({ client, library }: AppProcess) => library.queue(client, "work");
    await stage.run(all[0]!, (one) => queueOf(one).configure({ concurrency: 9 }));
    for (const [at, process] of all.entries())
      await stage.run(
        process,
        (one) =>
          void queueOf(one).work(() => runs[runs.push(one.sleep(60_000)) - 1], {
            concurrency: at === 1 ? 20 : 1,
          }),
      );
    await stage.pass(500);
    await stage.run(all[0]!, (one) =>
      queueOf(one).addMany(Array.from({ length: 20 }, () => ({ data: null }))),
    );
    await stage.pass(200);
    expect(runs).toHaveLength(9);
  });

  it("compresses the entries that a member has missed", async () => {
    using stage = new Stage(1);
    const [leader, late] = await startCluster(stage);
    const id = idOf(late!);
    stage.inflict(late!, "kill");
    const { revision } = await stage.run(leader!, async ({ client }) => {
      for (let at = 0; at < 80; at++) await client.put("text", "word ".repeat(40_000));
      return await client.put("text", "end");
    });
    Object.assign(stage.network.link(idOf(leader!), id), {
      slowUntilMs: Infinity,
      slowBytesPerMs: 1_000,
    });
    const sinceMs = stage.nowMs;
    const back = startOn(stage, id);
    await stage.until(() => back.state === "running");
    const read = ({ client }: AppProcess) =>
      client.range("text", { consistency: "eventual", keysOnly: true });
    while ((await stage.run(back, read)).revision < revision) await stage.pass(100);
    // As they are, the 16 MB would take 16 seconds.
    expect(stage.nowMs - sinceMs).toBeLessThan(8_000);
  });

  it("ends the engines of a removed member", async () => {
    using stage = new Stage();
    const [leader, host] = await startCluster(stage);
    const id = idOf(host!);
    const guest = startOn(stage, id);
    await stage.until(() => guest.state === "running");
    await stage.run(leader!, ({ engine }) => engine!.admin.removeMember(id));
    const removedMs = stage.nowMs;
    for (const one of [host!, guest])
      expect(await stage.run(one, ({ engine }) => engine!.closed)).toMatchObject({
        code: "NODE_REMOVED",
      });
    expect(stage.nowMs - removedMs).toBeLessThan(30_000);
  });

  it.each([0, 1, 2])("keeps a majority until member %i has finished its job", async (busyAt) => {
    using stage = new Stage();
    const all = await startCluster(stage, { closeTimeoutMs: 15_000 });
    const id = await stage.run(all[busyAt]!, async (one) => {
      const mails = one.library.queue(one.client, "mails");
      mails.work(() => one.sleep(5_000));
      return (await mails.add(null)).id;
    });
    await stage.pass(500);
    const stoppedMs = stage.nowMs;
    for (const one of all) one.stop();
    await stage.until(() => all.every(({ state }) => state === "ended"));
    expect(stage.nowMs - stoppedMs).toBeLessThan(10_000);
    const [next] = await startCluster(stage);
    const job = await stage.run(next!, ({ client, library }) =>
      library.queue(client, "mails").get(id),
    );
    expect(job).toMatchObject({ state: "completed" });
  });

  it("stops one member without waiting for the jobs of the others", async () => {
    using stage = new Stage();
    const [leader, follower] = await startCluster(stage);
    await stage.run(leader!, async (one) => {
      const mails = one.library.queue(one.client, "mails");
      mails.work(() => one.sleep(60_000));
      await mails.add(null);
    });
    const stoppedMs = stage.nowMs;
    follower!.stop();
    await stage.until(() => follower!.state === "ended");
    expect(stage.nowMs - stoppedMs).toBeLessThan(1_000);
  });
});
