import { describe, expect, it } from "vitest";
import type { Transaction } from "../../src/coordination/index.ts";
import { type Job, queue } from "../../src/jobs/index.ts";
import { gate, testQueue } from "./engine-bed.ts";
import { numbers } from "./queue-bed.ts";

type Bed = Awaited<ReturnType<typeof testQueue>>;

/** Runs jobs whose handlers all end at the same moment. */
async function together({ jobs, onError }: Bed, count: number, end: (job: Job<number>) => unknown) {
  const all = gate();
  let started = 0;
  const added = await jobs.addMany(numbers(count).map((data) => ({ data, attempts: 1 })));
  const handler = async (job: Job<number>) => {
    if (++started === count) all.open();
    await all.opened;
    return end(job);
  };
  jobs.work(handler, { concurrency: count, onError });
  return await Promise.allSettled(added.map(({ id }) => jobs.result(id)));
}

const count = 320;
const items = numbers(count).map((data) => ({ data }));

it.for([
  { name: "a group", readsMax: 1.2, group: (at: number) => `g${at % 80}` },
  { name: "a parent", readsMax: 0.3, hasParent: true },
  { name: "onComplete", readsMax: 0.1, writes: true },
  { name: "a group and onComplete", readsMax: 1.2, writes: true, group: (at: number) => `g${at}` },
  { name: "a large result", readsMax: 0.1, result: "x".repeat(5_000) },
])("jobs with $name share their log entries", async ({ readsMax, group, hasParent, ...how }) => {
  const { engine, client, jobs } = await testQueue();
  const parents = queue(client, "parents");
  if (!hasParent) await jobs.addMany(items.map(({ data }) => ({ data, group: group?.(data) })));
  const before = await engine.metrics();
  const done = gate();
  const handler = (job: Job<number>) => {
    if (how.writes) job.onComplete((tx) => tx.put(`row/${job.data}`, ""));
    if (worker.stats.claimed === count) done.open();
    return how.result;
  };
  const worker = jobs.work(handler, { concurrency: 40 });
  if (hasParent) {
    parents.work((job) => job.children("all", jobs, items));
    await parents.result((await parents.add(null)).id);
  }
  await done.opened;
  await worker.close();
  const after = await engine.metrics();
  expect(worker.stats.completed).toBe(count);
  expect((after.entriesApplied - before.entriesApplied) / count).toBeLessThan(0.2);
  expect((after.readsLinearizable - before.readsLinearizable) / count).toBeLessThan(readsMax);
});

describe("hooks that end together", () => {
  const numberAt = async (tx: Transaction, key: string) => Number((await tx.getString(key)) ?? 0);

  it("lose no update of one key", async () => {
    const bed = await testQueue();
    await together(bed, 10, (job) =>
      job.onComplete(async (tx) => tx.put("sum", `${(await numberAt(tx, "sum")) + 1}`)),
    );
    expect(await bed.client.getString("sum")).toBe("10");
  });

  it("do not both act on what the other changes", async () => {
    const bed = await testQueue();
    await together(bed, 2, ({ data, onComplete }) =>
      onComplete(async (tx) => {
        if ((await numberAt(tx, `on/${1 - data}`)) === 0) tx.put(`on/${data}`, "1");
      }),
    );
    expect((await bed.client.range({ prefix: "on/" })).count).toBe(1);
  });

  it("do not both act on a range that the other changes", async () => {
    const bed = await testQueue();
    await together(bed, 2, ({ data, onComplete }) =>
      onComplete(async (tx) => {
        if ((await tx.scanPrefix("on/")).entries.length === 0) tx.put(`on/${data}`, "1");
      }),
    );
    expect((await bed.client.range({ prefix: "on/" })).count).toBe(1);
  });

  it("admit a job that one adds to the group of the other", async () => {
    const { jobs } = await testQueue();
    const added = gate();
    await jobs.addMany([
      { id: "last", data: 0, group: "g" },
      { id: "adder", data: 0, group: "other" },
    ]);
    const add = (tx: Transaction) => jobs.add(0, { tx, id: "new", group: "g" }).then(added.open);
    jobs.work((job) => job.onComplete(job.id === "adder" ? add : () => added.opened), {
      concurrency: 2,
    });
    await jobs.result("adder");
    await expect(jobs.result("new", { timeoutMs: 2_000 })).resolves.toBeUndefined();
  });

  it("run once, although another's writes are refused or its job is canceled", async () => {
    const bed = await testQueue();
    const calls: number[] = [];
    const results = await together(bed, 6, async ({ id, data, onComplete }) => {
      const lease = data === 0 ? { lease: 12_345 } : {};
      onComplete((tx) => calls.push(data) && tx.put(`row/${data}`, "", lease));
      // A signal changes the claim, which this worker does not hear of.
      await (data === 1 ? bed.jobs.send(id, "late") : bed.jobs.send("other", "late"));
    });
    expect(results.map(({ status }) => status === "fulfilled")).toEqual(numbers(6).map(Boolean));
    expect(calls.filter((data) => data > 1).sort()).toEqual([2, 3, 4, 5]);
    expect((await bed.client.range({ prefix: "row/" })).count).toBe(5);
  });
});

it("fails only the job whose result the store refuses", async () => {
  const bed = await testQueue({ valueBytesMax: 10_000 });
  const results = await together(bed, 3, ({ data }) => "x".repeat(data === 1 ? 20_000 : 3_000));
  expect(results.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "fulfilled"]);
});

it("admits a job that joins its group while the job before it ends", async () => {
  const { client, jobs } = await testQueue();
  const range = client.range.bind(client);
  let isArmed = true;
  client.range = async (keys, options) => {
    const page = await range(keys, options);
    if (isArmed && String(Object(keys).prefix).endsWith("/standby/g/")) {
      isArmed = false;
      await jobs.add(null, { id: "b", group: "g" });
    }
    return page;
  };
  await jobs.add(null, { id: "a", group: "g" });
  jobs.work(({ id }) => id);
  await jobs.result("a");
  expect(await jobs.result("b")).toBe("b");
});

it.for(["g", "\0", "\\u0000"])(
  "adds jobs to the group %j in order, behind other jobs",
  async (group) => {
    const { engine, client, jobs } = await testQueue();
    await jobs.add("first", { group: "other" });
    await queue(client, "q").add("plain");
    const before = (await engine.metrics()).readsLinearizable;
    const added = [await jobs.add("a", { group }), await jobs.add("b", { group })];
    if (group === "g") expect((await engine.metrics()).readsLinearizable).toBe(before);
    expect(await jobs.cancel((await jobs.add("canceled", { group: "alone" })).id)).toBe(true);
    const seen: unknown[] = [];
    jobs.work(({ data }) => void seen.push(data));
    await jobs.result(added[1]!.id);
    expect(seen).toEqual(["first", "plain", "a", "b"]);
  },
);

it("ends 128 jobs in one exchange", async () => {
  const bed = await testQueue();
  await together(bed, 128, () => undefined);
  const { entries } = await bed.client.range({ prefix: "_coordination/jobs/q/completed/" });
  expect([entries.length, new Set(entries.map((one) => one.modRevision)).size]).toEqual([128, 1]);
});

it("removes the unread signal of a child that has completed without steps", async () => {
  const { client, jobs, keys, until } = await testQueue();
  const kids = queue(client, "kids");
  await kids.configure({ keep: { completed: { count: 0 } } });
  jobs.work((job) => job.child("only", kids, null));
  const parent = await jobs.add(null);
  await until(parent.id, "delayed");
  const worker = kids.work(({ id }) => kids.send(id, "unread"));
  await jobs.result(parent.id);
  await worker.close();
  expect((await keys()).filter((key) => key.startsWith("kids/"))).toEqual([]);
});
