import { expect, it } from "vitest";
import { PermanentFailure, queue, RetryLater } from "../../src/jobs/index.ts";
import { testQueue } from "./engine-bed.ts";
import { forever, numbers, withQueue } from "./queue-bed.ts";

it("gives each job of a batch its own outcome", async () => {
  const { jobs, client, onError, until } = await testQueue();
  const outcomes = ["ok", new Error("again"), new PermanentFailure("never"), new RetryLater(1e6)];
  const added = await jobs.addMany(numbers(4).map((data) => ({ data, backoff: { fixedMs: 1e6 } })));
  jobs.workInBatches(
    (batch) =>
      batch.map((job) => {
        job.onComplete((tx) => tx.put(`done/${job.data}`, ""));
        return outcomes[job.data];
      }),
    { size: 4, onError },
  );
  const states = ["completed", "delayed", "failed", "delayed"] as const;
  const ended = await Promise.all(added.map(({ id }, at) => until(id, states[at]!)));
  expect(ended.map(({ attempts, result }) => result ?? attempts)).toEqual(["ok", 1, 1, 0]);
  expect((await client.scanPrefix("done/")).entries).toHaveLength(1);
});

it("fails all jobs if the handler returns the wrong number of results", async () => {
  const { jobs, onError } = await testQueue();
  const added = await jobs.addMany([{ data: 1 }, { data: 2 }]);
  jobs.workInBatches(() => ["one"], { size: 2, onError });
  for (const { id } of added) await expect(jobs.result(id)).rejects.toThrow("1 results for 2 jobs");
  expect(() => jobs.workInBatches(() => undefined, {} as never)).toThrow("size must be");
});

it(
  "keeps to size and concurrency, and claims no job for a batch that cannot start",
  withQueue(async ({ cluster, client, jobs, ...bed }) => {
    const sizes: number[] = [];
    const handler = (batch: unknown[]) => {
      sizes.push(batch.length);
      return cluster.advance(1_000);
    };
    queue(client, "q").workInBatches(handler, { size: 5, concurrency: 2, waitMs: 100 });
    const add = async (count: number, thenMs: number) => {
      await jobs.addMany(numbers(count).map((data) => ({ data })));
      await cluster.advance(thenMs);
    };
    await add(1, 30);
    await add(1, 300);
    await add(18, 300);
    expect([sizes, (await jobs.counts()).active]).toEqual([[2, 5], 7]);
    await cluster.advance(4_000);
    expect([sizes, (await jobs.counts()).completed, bed.failures]).toEqual([
      [2, 5, 5, 5, 3],
      20,
      [],
    ]);
  }),
);

it(
  "replaces a batch whose jobs have timed out, and starts a partial one when it closes",
  withQueue(async ({ jobs }) => {
    const options = { size: 2, waitMs: 60_000, onError: () => undefined };
    await jobs.addMany(numbers(2).map(() => ({ data: "hangs", timeoutMs: 5, attempts: 1 })));
    const { id } = await jobs.add("next");
    const worker = jobs.workInBatches(
      ([job]) => (job!.data === "hangs" ? forever() : undefined),
      options,
    );
    for await (const { state } of jobs.follow(id)) if (state === "active") break;
    await worker.close();
    expect(await jobs.counts()).toMatchObject({ failed: 2, completed: 1 });
  }),
);

it("takes the results of Promise.allSettled", async () => {
  const { jobs, onError } = await testQueue();
  const [good, bad] = await jobs.addMany([{ data: 1 }, { data: 0, attempts: 1 }]);
  const send = async ({ data }: { data: number }) => data || Promise.reject("bounced");
  jobs.workInBatches((batch) => Promise.allSettled(batch.map(send)), { size: 2, onError });
  expect(await jobs.result(good!.id)).toBe(1);
  await expect(jobs.result(bad!.id)).rejects.toThrow("bounced");
});
