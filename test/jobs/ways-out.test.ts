import { describe, expect, it } from "vitest";
import { transact } from "../../src/coordination/index.ts";
import { type Job, queue } from "../../src/jobs/index.ts";
import { checkRecord } from "../../src/jobs/store/check-record.ts";
import { block, testEngine } from "./engine-bed.ts";
import { forever, numbers, withQueue } from "./queue-bed.ts";

describe("a handler that hangs", () => {
  it(
    "loses its slot five seconds after its job is canceled",
    withQueue(async (bed) => {
      const started: unknown[] = [];
      await bed.jobs.addMany(["hangs", "next"].map((id) => ({ id, data: id, group: "g" })));
      bed.work(({ id }) => (started.push(id) === 1 ? forever() : undefined));
      await bed.cluster.until(() => started.length === 1);
      await bed.jobs.cancel("hangs");
      await bed.cluster.advance(4_500);
      expect(started).toEqual(["hangs"]);
      await bed.drained(2_000);
      expect([started, await bed.jobs.get("hangs")]).toEqual([["hangs", "next"], undefined]);
      expect(bed.failures).toEqual([]);
    }),
  );

  it(
    "loses its slot after its worker has lost its lease",
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(1);
      const worker = bed.work(({ attempt }) => (attempt === 1 ? forever() : attempt));
      await bed.cluster.until(() => worker.stats.claimed === 1);
      await bed.client.deleteRange({ prefix: "_coordination/jobs/q/live/worker/" });
      await bed.drained(10_000);
      expect(await bed.jobs.result(id)).toBe(2);
    }),
  );

  it(
    "can be canceled when no worker is left",
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(1, { group: "g" });
      const worker = bed.work(forever);
      await bed.cluster.until(() => worker.stats.claimed === 1);
      await worker.client.close();
      await bed.cluster.advance(11_000);
      await bed.jobs.cancel(id);
      expect((await bed.keys()).filter((key) => !key.startsWith("live/"))).toEqual([]);
    }),
  );
});

it.each([{ count: 0 }, { forMs: 0 }])(
  "frees the id of a finished job at once with keep %j, but still returns its result",
  (completed) =>
    withQueue(async (bed) => {
      await bed.jobs.configure({ keep: { completed } });
      bed.work(({ data }) => data);
      for (const data of ["first", "second"]) {
        expect(await bed.jobs.add(data, { id: "a" })).toEqual({ id: "a", added: true });
        expect(await bed.jobs.result("a")).toBe(data);
        expect(await bed.jobs.counts()).toMatchObject({ completed: 1 });
      }
      await bed.cluster.advance(3_000);
      expect((await bed.keys()).filter((key) => !key.startsWith("live/"))).toEqual([]);
    })(),
);

it(
  "puts a job behind those that were added while its transaction was running",
  withQueue(async (bed) => {
    let isFirstRun = true;
    await transact(bed.client, async (tx) => {
      await bed.jobs.add("last", { tx, group: "g" });
      for (const data of isFirstRun ? ["first", "second"] : [])
        await bed.jobs.add(data, { group: "g" });
      isFirstRun = false;
    });
    const started: unknown[] = [];
    bed.work(({ data }) => void started.push(data));
    await bed.drained();
    expect(started).toEqual(["first", "second", "last"]);
  }),
);

it("keeps the rate limit for jobs whose start another handler has delayed", async () => {
  const { client } = await testEngine();
  const jobs = queue(client, "q");
  const rate = { max: 3, perMs: 400 };
  await jobs.configure({ rate });
  await jobs.addMany(numbers(6).map((data) => ({ data, attempts: 1 })));
  const starts: number[] = [];
  const handler = () => void (starts.push(performance.now()) === 1 && block(300));
  jobs.work(handler, { concurrency: 6 });
  await expect.poll(() => jobs.counts()).toMatchObject({ completed: 6 });
  const gaps = starts.slice(rate.max).map((startMs, at) => startMs - starts[at]!);
  // The handler reads the clock a little after the worker does.
  expect(Math.min(...gaps)).toBeGreaterThan(rate.perMs - 100);
});

it("makes a closing engine wait for onError, even if the worker has been closed", async () => {
  const { engine, client } = await testEngine();
  const jobs = queue(client, "q");
  let written: Promise<unknown> | undefined;
  let resume!: () => void;
  const resumed = new Promise<void>((resolve) => {
    resume = resolve;
  });
  const worker = jobs.work(() => Promise.reject(new Error("down")), {
    onError: () => {
      written = resumed.then(() => client.put("a", "1")).then(() => client.put("b", "2"));
      return written;
    },
  });
  await jobs.add(1, { attempts: 1 });
  await expect.poll(() => written !== undefined).toBe(true);
  await worker.close();
  const closing = engine.close();
  resume();
  await expect(written).resolves.toHaveProperty("revision");
  await closing;
});

it(
  "renews one lease for all workers of a client, and recovers the jobs of one that leaves",
  withQueue(async (bed) => {
    const client = bed.cluster.client();
    const handler = ({ attempt }: Job<unknown>) => (attempt === 1 ? forever() : attempt);
    const workers = numbers(5).map((at) => queue(client, `idle ${at}`).work(handler));
    const onError = () => undefined;
    workers.push(queue(client, "q").work(handler, { onError }));
    const { id } = await bed.jobs.add(1);
    // Long enough for the sessions to be closed.
    await bed.cluster.advance(25_000);
    const leases = await client.leases();
    expect(leases).toHaveLength(1);
    await client.deleteRange({ prefix: "_coordination/jobs/q/live/worker/" });
    expect(await bed.jobs.result(id)).toBe(2);
    await workers.pop()!.close();
    expect(await bed.keys()).not.toContainEqual(expect.stringContaining("worker/"));
    expect((await client.leaseTimeToLive(leases[0]!, { keys: true }))?.keys).toHaveLength(5);
    await Promise.all(workers.map((worker) => worker.close()));
    expect(await client.leases()).not.toContain(leases[0]);
  }),
);

const waiting = {
  version: 1,
  state: "waiting",
  key: "open/ready/a",
  bytes: 1,
  priority: 0,
  addedAt: 0,
  attempts: 0,
  attemptsMax: 2,
} as const;
const completed = { state: "completed", key: "completed/a", attempts: 1, finishedAt: 1 } as const;

it.each([
  [{ key: "failed/a" }, "index of another state"],
  [{ crashes: 1 }, "run too often"],
  [{ attempts: 2 }, "no attempt left"],
  [{ ...completed, attempts: 0 }, "without running"],
  [{ finishedAt: 1 }, "finishedAt"],
  [{ runAt: 1 }, "runAt"],
  [{ ...completed, state: "failed", key: "failed/a" }, "no error"],
  [{ result: "1" }, "has a result"],
  [{ ...completed, group: "g", hasSlot: true }, "holds a slot"],
  [{ group: "g" }, "out of line"],
] as const)("asserts against a record with %j", (fields, why) => {
  checkRecord("a", waiting);
  expect(() => checkRecord("a", { ...waiting, ...fields })).toThrow(why);
});
