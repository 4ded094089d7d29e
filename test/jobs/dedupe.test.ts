import * as fc from "fast-check";
import { expect, it } from "vitest";
import { gate, testQueue } from "./engine-bed.ts";
import { numbers } from "./queue-bed.ts";

it.each([{}, { group: "g" }])(
  "keeps the newest data, and loses no update while a job runs, with %o",
  async (more) => {
    const { jobs, keys, until } = await testQueue();
    const options = { dedupe: "k", ...more };
    const first = await jobs.add(1, options);
    expect(await jobs.add(2, options)).toEqual({ id: first.id, added: false });
    const [seen, finish] = [[] as unknown[], gate()];
    const worker = jobs.work(
      (job) => {
        seen.push(job.data);
        return finish.opened;
      },
      { concurrency: 4 },
    );
    await until(first.id, "active");
    const [second, third] = await Promise.all([jobs.add(3, options), jobs.add(4, options)]);
    expect([second.added, third]).toEqual([true, { id: second.id, added: false }]);
    expect((await jobs.get(second.id))!.waitingFor).toEqual([{ kind: "job", name: first.id }]);
    finish.open();
    await jobs.result(second.id);
    await jobs.result((await jobs.add(5, options)).id);
    expect(seen).toEqual([2, 4, 5]);
    await worker.close();
    await jobs.removeAll("completed");
    expect(await keys()).toEqual([]);
  },
);

it("debounces, but no longer than debounceMaxMs", async () => {
  const { jobs, engine } = await testQueue();
  const seen: unknown[] = [];
  jobs.work((job) => seen.push(job.data));
  for (const n of numbers(6)) {
    await jobs.add(n, { dedupe: "k", debounceMs: 60_000, debounceMaxMs: 180_000 });
    await engine.skipTime(50_000);
  }
  expect(seen).toEqual([3]);
  await engine.skipTime(10_000);
  expect(seen).toEqual([3, 5]);
});

it("gives new data to a job that backs off, unless it has stored a step", async () => {
  const { jobs, until, onError } = await testQueue();
  jobs.work(
    async (job) => {
      if (job.data === "stepped") await job.step("a", () => 1);
      throw new Error("no");
    },
    { onError },
  );
  const options = { attempts: 2, backoff: { fixedMs: 1e6 } };
  for (const dedupe of ["plain", "stepped"]) {
    const { id } = await jobs.add(dedupe, { dedupe, ...options });
    await until(id, "delayed");
    const next = await jobs.add("new", { dedupe, ...options });
    expect(next.added).toBe(dedupe === "stepped");
    expect(await jobs.get(next.id)).toMatchObject({ data: "new", attempts: 0, state: "delayed" });
    await jobs.pause();
    await jobs.cancel(id);
    expect((await jobs.get(next.id))?.state).toBe(next.added ? "waiting" : undefined);
    await jobs.resume();
  }
});

it("always ends with the newest data of each key, and runs one job of a key at a time", async () => {
  const adds = fc.array(fc.record({ key: fc.nat(40), turns: fc.nat(6), bytes: fc.nat(60_000) }), {
    minLength: 1,
    maxLength: 120,
    size: "max",
  });
  const run = fc.property(adds, fc.integer({ min: 1, max: 8 }), async (all, concurrency) => {
    const { jobs, engine } = await testQueue();
    const turn = () => new Promise((resolve) => setImmediate(resolve));
    const [running, last, wanted] = [new Set(), new Map(), new Map()];
    const overlaps: unknown[] = [];
    jobs.work(
      async ({ data: { key, at, turns } }) => {
        if (running.has(key) || last.get(key) >= at) overlaps.push(key);
        running.add(key);
        for (const _ of numbers(turns)) await turn();
        last.set(key, at);
        running.delete(key);
      },
      { concurrency },
    );
    const pending = [];
    for (const [at, { key, turns, bytes }] of all.entries()) {
      wanted.set(key, at);
      pending.push(jobs.add({ key, at, turns, fill: "x".repeat(bytes) }, { dedupe: `k${key}` }));
      if (turns === 0) await pending.at(-1);
    }
    for (const { id } of await Promise.all(pending)) await jobs.result(id);
    expect([last, overlaps]).toEqual([wanted, []]);
    await engine.close();
  });
  await fc.assert(run, { numRuns: 4 });
});

it.each([
  [{ dedupe: "k", id: "a" }, "either id or dedupe"],
  [{ debounceMs: 5 }, "needs a dedupe key"],
  [{ dedupe: "k", debounceMs: 5, delayMs: 1 }, "cannot be combined"],
  [{ dedupe: "k", debounceMs: 5, debounceMaxMs: 4 }, "debounceMaxMs needs"],
  [{ backoff: { fixedMs: 1, maxMs: 2 } }, "either { fixedMs }"],
])("refuses %o", async (options, message) => {
  await expect((await testQueue()).jobs.add(1, options)).rejects.toThrow(message);
});

it("ends with the newest data when failed jobs are retried", async () => {
  const { jobs, onError } = await testQueue();
  const failing = jobs.work(() => Promise.reject(new Error("no")), { onError });
  const ids = [];
  for (const data of [1, 2, 3, 4]) {
    ids.push((await jobs.add(data, { dedupe: "k", attempts: 1 })).id);
    await expect(jobs.result(ids.at(-1)!)).rejects.toThrow("no");
  }
  await failing.close();
  expect([await jobs.retry(ids[1]!), await jobs.retry(ids[0]!)]).toEqual([true, false]);
  expect(await jobs.retryAll()).toBe(2);
  const seen: unknown[] = [];
  jobs.work((job) => seen.push(job.data), { concurrency: 4 });
  await jobs.result(ids[3]!);
  expect(seen).toEqual([2, 4]);
});
