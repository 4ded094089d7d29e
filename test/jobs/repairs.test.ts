import { expect, it, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { type JobState, PermanentFailure, queue } from "../../src/jobs/index.ts";
import { QueueStore } from "../../src/jobs/store/queue-store.ts";
import { testQueue } from "./engine-bed.ts";
import { numbers } from "./queue-bed.ts";

/** Every third job has version 2, so that each index has entries in its twin. */
const mixed = (count: number, more: (n: number) => object = () => ({})) =>
  numbers(count).map((data) => ({
    data,
    ...(data % 3 === 1 && { backoff: { fixedMs: 1 } }),
    ...more(data),
  }));

it.each([10_000, 60])(
  "retries, lists and removes jobs of both versions in order, in transactions of %i",
  async (txnOperationsMax) => {
    const { jobs, onError, keys } = await testQueue({ txnOperationsMax });
    const count = txnOperationsMax === 60 ? 40 : 230;
    const dataIn = async (state: JobState) => {
      const all = [];
      for (
        let after: string | undefined = undefined, isFirst = true;
        isFirst || after;
        isFirst = false
      ) {
        const page = await jobs.list(state, { limit: 17, ...(after && { after }) });
        all.push(...page.jobs.map(({ data }) => data));
        after = page.next;
      }
      return all;
    };
    let last = "";
    for (const { data, ...options } of mixed(count)) last = (await jobs.add(data, options)).id;
    expect(await dataIn("waiting")).toEqual(numbers(count));
    const worker = jobs.work(() => Promise.reject(new PermanentFailure("no")), { onError });
    await expect(jobs.result(last)).rejects.toThrow("no");
    await worker.close();
    expect(await dataIn("failed")).toEqual(numbers(count).reverse());
    expect(await jobs.retryAll()).toBe(count);
    expect(await dataIn("waiting")).toEqual(numbers(count));
    expect([await jobs.removeAll("failed"), await jobs.removeAll("waiting")]).toEqual([0, count]);
    expect(await keys()).toEqual([]);
  },
);

it("claims jobs of both versions by priority and age, and keeps the newest of both", async () => {
  const { jobs } = await testQueue();
  await jobs.configure({ keep: { completed: { count: 4 } } });
  const added = await jobs.addMany(mixed(12, (n) => ({ priority: n < 6 ? 1 : 0 })));
  const order: number[] = [];
  const worker = jobs.work((job) => order.push(job.data));
  await jobs.result(added[5]!.id);
  await worker.close();
  expect(order).toEqual([6, 7, 8, 9, 10, 11, 0, 1, 2, 3, 4, 5]);
  expect((await jobs.list("completed")).jobs.map(({ data }) => data)).toEqual([5, 4, 3, 2]);
});

it("runs delayed and sleeping jobs now, but does not end a wait for a signal", async () => {
  const { jobs, until } = await testQueue();
  jobs.work((job) =>
    job.data === "signal" ? job.waitFor("a", { timeoutMs: 1e9 }) : job.sleep("a", job.data),
  );
  const added = await jobs.addMany([
    { data: 0, delayMs: 1e9 },
    { data: 1e9 },
    { data: 1e9 },
    { data: "signal" },
  ]);
  for (const { id } of added) await until(id, "delayed");
  expect([await jobs.runNow(added[1]!.id), await jobs.runNow(added[3]!.id)]).toEqual([true, false]);
  expect(await jobs.runAllNow()).toBe(2);
  for (const { id } of added.slice(0, 3)) await jobs.result(id);
  expect((await jobs.counts()).delayed).toBe(1);
});

it("deletes a queue with jobs in every state, and its settings", async () => {
  const { jobs, client, until, onError } = await testQueue();
  await jobs.configure({ jobsMax: 1_000 });
  const worker = jobs.work(
    (job) =>
      job.id === "active"
        ? new Promise((end) => job.signal.addEventListener("abort", end))
        : job.data.length,
    { onError },
  );
  await jobs.addMany([
    { data: "", id: "done", uniqueForMs: 1e9 },
    { data: null, attempts: 1 },
    { data: 1, id: "active" },
  ]);
  await until("active", "active");
  await jobs.addMany(
    mixed(300, (n) =>
      n % 2 ? { group: `g${n % 7}` } : { delayMs: n % 4 ? 1e9 : 0, dedupe: `k${n}` },
    ),
  );
  expect(await jobs.delete()).toBe(303);
  await worker.close();
  expect((await client.scanPrefix("_coordination/jobs/")).entries).toEqual([]);
});

it.each([
  { call: "removeAll", state: "waiting", first: ["waiting"] },
  { call: "cancelAll", state: "waiting", first: ["waiting"] },
  { call: "runAllNow", state: "delayed", first: [] },
  { call: "retryAll", state: "failed", first: [] },
] as const)("$call changes only the group that it names", async ({ call, state, first }) => {
  const { jobs } = await testQueue();
  const delayMs = state === "delayed" ? 1e9 : 0;
  const groups = ["noisy", "other", "noisy", "other", undefined];
  await jobs.addMany(groups.map((group) => ({ data: 1, group, delayMs, attempts: 1 })));
  if (state === "failed") {
    await using _ = jobs.work(() => Promise.reject(new Error("down")), { onError: vi.fn() });
    await expect.poll(() => jobs.counts()).toMatchObject({ failed: 5 });
  }
  const change = (options: unknown) => Reflect.apply(jobs[call], jobs, [...first, options]);
  for (const options of [{ group: undefined }, { tenant: "noisy" }, "noisy"])
    await expect(change(options)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  expect(await change({ group: "noisy" })).toBe(2);
  const left = (await jobs.list(state)).jobs.map(({ group }) => group);
  expect(left.sort()).toEqual(["other", "other", undefined]);
});

it("refuses a misspelled queue, and does not report an interrupted change as refused", async () => {
  const { jobs, client } = await testQueue();
  const typo = queue(client, "typo");
  for (const call of [
    () => typo.retryAll(),
    () => typo.runAllNow(),
    () => typo.removeAll("failed"),
    () => typo.delete(),
  ])
    await expect(call()).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
  await jobs.addMany(mixed(250));
  const { move } = QueueStore.prototype;
  const spy = vi
    .spyOn(QueueStore.prototype, "move")
    .mockRejectedValue(new EngineError("DISK_FULL", "no space"));
  spy.mockImplementationOnce(move);
  const partly = {
    code: "OUTCOME_UNKNOWN",
    message: expect.stringContaining("after 200 jobs: no space"),
  };
  await expect(jobs.removeAll("waiting")).rejects.toMatchObject(partly);
  await expect(jobs.removeAll("waiting")).rejects.toMatchObject({ code: "DISK_FULL" });
  spy.mockRestore();
  expect(await jobs.removeAll("waiting")).toBe(50);
});

it("runs a job now only once, even if it is delayed again meanwhile", async () => {
  const { jobs, until, onError } = await testQueue();
  const { id } = await jobs.add("fails", { delayMs: 1e6, backoff: { fixedMs: 5e6 } });
  await jobs.addMany(
    numbers(200).map((data) => ({ data, delayMs: data < 199 ? 2e6 : 9e6, priority: 1 })),
  );
  jobs.work((job) => job.data === "fails" && Promise.reject(new Error("no")), { onError });
  const { move } = QueueStore.prototype;
  const spy = vi.spyOn(QueueStore.prototype, "move");
  spy.mockImplementationOnce(async function (this: QueueStore, work) {
    const changed = await move.call(this, work);
    await until(id, "delayed");
    return changed;
  });
  expect(await jobs.runAllNow()).toBe(201);
  spy.mockRestore();
});
