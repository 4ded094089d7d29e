import { describe, expect, it } from "vitest";
import type { Job } from "../../src/jobs/index.ts";
import { forever, numbers, type QueueBed, withQueue } from "./queue-bed.ts";

/** Starts four workers whose jobs take `ms`, and records how many ran at once. */
function crew(bed: QueueBed, ms: number) {
  const seen = { starts: [] as { at: number; data: unknown }[], running: 0, peak: 0 };
  const handler = async ({ data }: Job<unknown>) => {
    seen.starts.push({ at: bed.now, data });
    seen.peak = Math.max(seen.peak, ++seen.running);
    await bed.cluster.advance(ms);
    seen.running -= 1;
  };
  const workers = numbers(4).map(() => bed.work(handler, { concurrency: 4 }));
  const lostClaims = () => workers.reduce((sum, { stats }) => sum + stats.lostClaims, 0);
  return Object.assign(seen, { lostClaims });
}

const plain = (count: number) => numbers(count).map((data) => ({ data }));

describe("several workers", () => {
  it(
    "rarely go for the same job, whether busy or idle",
    withQueue(async (bed) => {
      const seen = crew(bed, 5);
      await bed.cluster.advance(1_000);
      await bed.jobs.addMany(plain(200));
      await bed.drained();
      expect(seen.lostClaims()).toBeLessThan(40);
      const before = seen.lostClaims();
      for (const n of numbers(20)) await Promise.all([bed.jobs.add(n), bed.cluster.advance(200)]);
      expect(seen.starts).toHaveLength(220);
      expect(seen.lostClaims() - before).toBeLessThan(10);
    }),
  );

  it(
    "take the share of a worker that is stuck",
    withQueue(async (bed) => {
      bed.work(forever);
      await bed.jobs.add("blocks");
      await bed.cluster.advance(1_000);
      const seen = crew(bed, 5);
      await bed.jobs.addMany(plain(100));
      await bed.cluster.until(() => seen.starts.length === 100, 10_000);
    }),
  );

  it(
    "keep to the concurrency limit, and use all of it",
    withQueue(async (bed) => {
      await bed.jobs.configure({ concurrency: 6 });
      await bed.jobs.addMany(plain(60));
      const seen = crew(bed, 1_000);
      await bed.drained(12_000);
      expect(seen.peak).toBe(6);
      expect(seen.lostClaims()).toBeLessThan(60);
    }),
  );

  it(
    "keep to the rate limit in every window",
    withQueue(async (bed) => {
      await bed.jobs.configure({ rate: { max: 5, perMs: 1_000 } });
      await bed.jobs.addMany(plain(60));
      const seen = crew(bed, 1);
      await bed.drained(14_000);
      const gaps = seen.starts.slice(5).map(({ at }, before) => at - seen.starts[before]!.at);
      // A handler starts one response after its claim, which is what the limit counts.
      expect(Math.min(...gaps)).toBeGreaterThan(970);
      expect(seen.lostClaims()).toBeLessThan(60);
    }),
  );

  it(
    "start nothing once pause has resolved",
    withQueue(async (bed) => {
      await bed.jobs.addMany(plain(80));
      const seen = crew(bed, 100);
      await bed.cluster.until(() => seen.starts.length > 20);
      await bed.jobs.pause();
      const { waiting } = await bed.jobs.counts();
      await bed.cluster.advance(5_000);
      expect(await bed.jobs.counts()).toMatchObject({ waiting, active: 0 });
      await bed.jobs.resume();
      await bed.drained();
    }),
  );

  it(
    "start the jobs of a group in order, groupConcurrency at a time",
    withQueue(async (bed) => {
      await bed.jobs.configure({ groupConcurrency: 3 });
      await bed.jobs.addMany(numbers(30).map((data) => ({ data, group: "g", priority: -data })));
      const seen = crew(bed, 1_000);
      await bed.drained();
      expect([seen.peak, seen.starts.map(({ data }) => data)]).toEqual([3, numbers(30)]);
    }),
  );

  it(
    "let groups take turns, and keep a retry's place in its group",
    withQueue(async (bed) => {
      const ids = ["a1", "a2", "a3", "a4", "b1", "b2", "c1", "c2"];
      await bed.jobs.addMany(ids.map((id) => ({ id, data: 0, group: id[0]! })));
      const ran: string[] = [];
      bed.work(({ id, attempt }) => {
        ran.push(id);
        if (id === "c1" && attempt === 1) throw new Error("once");
      });
      await bed.drained();
      expect(ran.join(" ")).toBe("a1 b1 c1 a2 b2 a3 a4 c1 c2");
    }),
  );
});

describe("a dead worker", () => {
  it(
    "loses its job only after its signal has aborted, and cannot complete it",
    withQueue(async (bed) => {
      let first: Job<unknown> | undefined;
      let resume!: () => void;
      const handler = (job: Job<unknown>) => {
        first = job;
        job.onComplete((tx) => tx.put("by", "the former owner"));
        return new Promise<void>((resolve) => {
          resume = resolve;
        });
      };
      const at = bed.cluster.leader === 1 ? 2 : 1;
      bed.work(handler, { at, ttlMs: 2_000 });
      const { id } = await bed.jobs.add(1);
      await bed.cluster.until(() => first !== undefined);
      bed.work(({ attempt }) => ({ attempt, wasAborted: first!.signal.aborted }));
      await bed.cluster.isolate(at);
      expect(await bed.jobs.result(id, { timeoutMs: 3_000 })).toEqual({
        attempt: 2,
        wasAborted: true,
      });
      bed.cluster.heal();
      resume();
      await bed.cluster.advance(3_000);
      expect(await bed.client.get("by")).toBeUndefined();
      expect(bed.failures.map(({ error }) => error)).toMatchObject([
        { code: "LOCK_LOST" },
        { code: "LOCK_LOST" },
      ]);
    }, 3),
  );

  it(
    "fails the job that keeps killing it, but not the jobs beside that one",
    withQueue(async (bed) => {
      await bed.jobs.addMany(numbers(20).map((data) => ({ data, id: `job-${data}` })));
      for (const _ of numbers(6)) {
        const worker = bed.work(
          ({ data }) =>
            data === 2 ? worker.client.close().then(forever) : bed.cluster.advance(100),
          {
            concurrency: 8,
            ttlMs: 1_000,
          },
        );
        await bed.cluster.advance(5_000);
      }
      expect(await bed.jobs.counts()).toMatchObject({ completed: 19, failed: 1 });
      const error = { message: expect.stringMatching(/^worker \w+ lost the job: it died/) };
      expect(await bed.jobs.get("job-2")).toMatchObject({ state: "failed", attempts: 5, error });
    }),
  );
});
