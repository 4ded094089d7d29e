import { describe, expect, it } from "vitest";
import type { Transaction } from "../../src/coordination/index.ts";
import { PermanentFailure, queue, RetryLater } from "../../src/jobs/index.ts";
import { testQueue } from "./engine-bed.ts";
import { forever, withQueue } from "./queue-bed.ts";

const note = async (tx: Transaction, job: { id: string }, error: unknown) =>
  tx.put(job.id, `${(await tx.getString(job.id)) ?? ""}${(error as Error).message};`);

describe("onFailed", () => {
  it(
    "commits once with the final failure, whatever has caused it",
    withQueue(async ({ jobs, client, cluster }) => {
      const finals: boolean[] = [];
      jobs.work(
        (job) => {
          if (job.id === "hangs") return forever();
          if (job.id === "writes")
            return job.onComplete(() => Promise.reject(new Error("in writes")));
          throw job.id === "permanent" ? new PermanentFailure("never") : new Error("thrown");
        },
        { onError: (_error, _job, { isFinal }) => finals.push(isFinal), onFailed: note },
      );
      const expected = {
        throws: "thrown;",
        permanent: "never;",
        hangs: "the job did not finish in 5 ms;",
        writes: "in writes;",
      };
      for (const [id, text] of Object.entries(expected)) {
        await jobs.add(null, {
          id,
          attempts: 2,
          backoff: { fixedMs: 0 },
          ...(id === "hangs" && { timeoutMs: 5 }),
        });
        await expect(jobs.result(id)).rejects.toThrow("failed");
        expect(await client.getString(id)).toBe(text);
      }
      await cluster.advance(100);
      expect(finals).toEqual([false, true, true, false, true, false, true]);
    }),
  );

  it(
    "commits once after a crash, in one of the workers that are left",
    withQueue(async (bed) => {
      const dying = bed.work(forever, { onFailed: note, ttlMs: 1_000 });
      await bed.jobs.add("data", { id: "a", attempts: 1 });
      await bed.cluster.advance(200);
      const finals: unknown[] = [];
      const onError = (_: unknown, job: unknown, failure: unknown) => finals.push([job, failure]);
      for (const _ of [1, 2]) bed.work(forever, { onFailed: note, onError });
      await dying.client.close();
      await bed.drained();
      expect(await bed.client.getString("a")).toMatch(/^[^;]* lost the job: [^;]*;$/);
      expect(finals).toMatchObject([[{ data: "data" }, { isFinal: true }]]);
    }),
  );

  it("lets the job fail without its writes if it throws", async () => {
    const { jobs, client, warnings, onError, engine } = await testQueue();
    const onFailed = (tx: Transaction) => {
      tx.put("k", "v");
      return Promise.reject(new Error("in the hook"));
    };
    jobs.work(() => Promise.reject(new Error("in the job")), { onError, onFailed });
    await expect(jobs.result((await jobs.add(null, { attempts: 1 })).id)).rejects.toThrow(
      "in the job",
    );
    await engine.skipTime(0);
    expect(await client.get("k")).toBeUndefined();
    expect(warnings).toEqual([
      expect.stringMatching(/without the writes of onFailed.*in the hook/),
    ]);
  });
});

describe("delays before a retry", () => {
  it("runs a job again after RetryLater without using an attempt, and can pause the queue", async () => {
    const { jobs, engine, failures, onError } = await testQueue();
    const runs: string[] = [];
    await jobs.addMany(["self", "queue", "other"].map((id) => ({ id, data: null, attempts: 1 })));
    jobs.work(
      ({ id }) => {
        const isFirst = !runs.includes(id);
        runs.push(id);
        if (isFirst && id !== "other")
          throw new RetryLater(id === "self" ? 10_000 : 60_000, { pauseQueue: id === "queue" });
      },
      { onError },
    );
    await engine.skipTime(50_000);
    expect(runs).toEqual(["self", "queue"]);
    await engine.skipTime(10_000);
    expect([runs.slice(2).sort(), failures]).toEqual([["other", "queue", "self"], []]);
    expect(() => new RetryLater(Number.NaN)).toThrow("RetryLater: delayMs must be");
  });

  it("ends such a pause on resume", async () => {
    const { jobs, until } = await testQueue();
    jobs.work((job) => job.data ?? Promise.reject(new RetryLater(1e9, { pauseQueue: true })));
    await until((await jobs.add(null)).id, "delayed");
    const { id } = await jobs.add("next");
    await jobs.resume();
    expect(await jobs.result(id)).toBe("next");
  });

  it(
    "takes the worker's backoff, and otherwise the fixed one of the queue's defaults",
    withQueue(async (bed) => {
      const jobs = queue(bed.client, "q", {
        defaults: { backoff: { fixedMs: 3_000 }, attempts: 4 },
      });
      const starts: number[] = [];
      const backoff = (_: unknown, { attempt }: { attempt: number }) =>
        attempt === 2 ? 7_000 : undefined;
      bed.work(
        () => {
          starts.push(bed.now);
          return Promise.reject(new Error("no"));
        },
        { backoff },
      );
      await jobs.add(null);
      await bed.drained();
      expect(starts.slice(1).map((at, n) => Math.round((at - starts[n]!) / 200) * 200)).toEqual([
        3_000, 7_000, 3_000,
      ]);
    }),
  );
});
