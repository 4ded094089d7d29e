import { describe, expect, it } from "vitest";
import { queue } from "../../src/jobs/index.ts";
import { QueueStore } from "../../src/jobs/store/queue-store.ts";
import { findAbandoned, markExcused } from "../../src/jobs/worker/abandoned-jobs.ts";
import { testQueue } from "./engine-bed.ts";
import { forever, numbers, withQueue } from "./queue-bed.ts";

const jobsOf = (count: number, attempts: number) =>
  numbers(count).map((data) => ({ data, id: `job-${data}`, attempts }));

describe("after a crash loop", () => {
  it.each([
    { kills: 2, attempts: 5 },
    { kills: 1, attempts: 2 },
  ])("fills all slots within seconds ($kills kills, $attempts attempts)", ({ kills, attempts }) =>
    withQueue(async (bed) => {
      await bed.jobs.addMany(jobsOf(20, attempts));
      const options = { concurrency: 20, ttlMs: 1_000 };
      for (const _ of numbers(kills)) {
        const worker = bed.work(forever, options);
        await bed.cluster.advance(2_000);
        await worker.client.close();
      }
      await bed.cluster.advance(1_500);
      const worker = bed.work(forever, options);
      await bed.cluster.advance(400);
      expect(worker.stats.claimed).toBe(1);
      await bed.cluster.advance(4_500);
      expect(worker.stats.claimed).toBe(20);
    })(),
  );

  it.each([
    { afterMs: 0, attempts: 5, deaths: 5 },
    { afterMs: 0, attempts: 2, deaths: 4 },
    { afterMs: 20_000, attempts: 2, deaths: 5 },
  ])(
    "fails only the job that kills after $afterMs ms, with $attempts attempts",
    ({ afterMs, attempts, deaths }) =>
      withQueue(async (bed) => {
        await bed.jobs.addMany(jobsOf(4, attempts));
        let died = 0;
        const start = (): void => {
          const worker = bed.work(
            async ({ data }) => {
              await bed.cluster.advance(data === 2 ? afterMs : afterMs + 5_000);
              if (data !== 2) return;
              died += 1;
              await worker.client.close();
              start();
            },
            { concurrency: 4, ttlMs: 3_000 },
          );
        };
        start();
        await bed.cluster.advance(7 * afterMs);
        await bed.drained();
        expect(await bed.jobs.counts()).toMatchObject({ completed: 3, failed: 1 });
        expect([await bed.jobs.get("job-2"), died]).toMatchObject([
          { state: "failed", attempts },
          deaths,
        ]);
      })(),
  );

  it("starts new jobs that are behind hundreds of suspects", async () => {
    const { engine, jobs, onError } = await testQueue({ closeTimeoutMs: 2 });
    await jobs.addMany(jobsOf(300, 2));
    const [dying, options] = [engine.client(), { concurrency: 300, onError }];
    const first = queue(dying, "q").work(forever, options);
    await expect.poll(() => first.stats.claimed).toBe(300);
    await dying.close();
    await jobs.pause();
    const worker = jobs.work(({ data }) => (data === "new" ? data : forever()), options);
    await expect.poll(() => jobs.counts()).toMatchObject({ waiting: 300 });
    const { id } = await jobs.add("new");
    await jobs.resume();
    await jobs.result(id);
    await jobs.result((await jobs.add("new")).id);
    expect(worker.stats.claimed).toBeLessThan(40);
  });

  it(
    "excuses a suspect that an interrupted recovery has left alone",
    withQueue(async (bed) => {
      await bed.jobs.addMany(jobsOf(2, 2));
      for (const _ of numbers(2)) {
        const worker = bed.work(forever, { concurrency: 2, ttlMs: 1_000 });
        await bed.cluster.advance(2_000);
        await worker.client.close();
        await bed.cluster.advance(1_500);
      }
      const store = new QueueStore(bed.client, "q");
      const { signal } = new AbortController();
      await markExcused(store, await findAbandoned(store, 1), { limit: 1, signal });
      await bed.jobs.remove("job-0");
      bed.work(({ attempt }) => attempt);
      expect(await bed.jobs.result("job-1")).toBe(2);
    }),
  );
});
