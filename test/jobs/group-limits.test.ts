import { describe, expect, it, onTestFinished, vi } from "vitest";
import { ExchangeSupport } from "../../src/jobs/core/exchanges.ts";
import type { Job } from "../../src/jobs/index.ts";
import { Claimer } from "../../src/jobs/worker/claimer.ts";
import { gate, testQueue } from "./engine-bed.ts";
import { forever, numbers, type QueueBed, withQueue } from "./queue-bed.ts";

const jobMs = 2_000;

/** Starts a worker with slots to spare, and returns the ids of its jobs as they start. */
function starts(bed: QueueBed): string[] {
  const ids: string[] = [];
  const handler = ({ id }: { id: string }) => {
    ids.push(id);
    return bed.cluster.advance(jobMs);
  };
  bed.work(handler, { concurrency: 5 });
  return ids;
}

/** Adds a job to the group in a transaction of its own, and gives it time to start. */
async function add(bed: QueueBed, id: string, priority = 0): Promise<void> {
  await bed.jobs.add(null, { id, group: "g", priority });
  await bed.cluster.advance(200);
}

describe("a job that is added to a group with groupConcurrency 2", () => {
  it(
    "waits while two jobs of the group run",
    withQueue(async (bed) => {
      await bed.jobs.configure({ groupConcurrency: 2 });
      const started = starts(bed);
      for (const id of ["a", "b", "c"]) await add(bed, id);
      expect(started).toEqual(["a", "b"]);
      await bed.drained();
      expect(started).toEqual(["a", "b", "c"]);
    }),
  );

  it(
    "does not overtake a job that has a slot but has not started, whatever its priority",
    withQueue(async (bed) => {
      await bed.jobs.configure({ groupConcurrency: 2 });
      await add(bed, "a");
      await add(bed, "b", -1);
      const started = starts(bed);
      await bed.drained();
      expect(started).toEqual(["a", "b"]);
    }),
  );

  it(
    "does not take a free slot from a job that has waited for one",
    withQueue(async (bed) => {
      const started = starts(bed);
      for (const id of ["a", "b"]) await add(bed, id);
      await bed.jobs.configure({ groupConcurrency: 2 });
      await add(bed, "c");
      await bed.drained();
      expect(started).toEqual(["a", "b", "c"]);
    }),
  );
});

/** Starts a worker, and returns the times at which the jobs of each group start. */
function startTimes(bed: QueueBed, handler: (job: Job<unknown>) => unknown = () => undefined) {
  const times: Record<string, number[]> = {};
  const note = (job: Job<unknown>) => {
    times[job.group!] = [...(times[job.group!] ?? []), bed.now];
    return handler(job);
  };
  bed.work(note, { concurrency: 8 });
  return times;
}

const jobsOf = (group: string, count: number) =>
  numbers(count).map((at) => ({ id: `${group}${at}`, data: at, group }));

/** The most times within any `perMs`. */
function peak(times: readonly number[], perMs: number): number {
  return Math.max(
    ...times.map((from) => times.filter((at) => at >= from && at < from + perMs).length),
  );
}

describe("group.concurrency", () => {
  it(
    "fills the slots of each group, and names the limit",
    withQueue(async (bed) => {
      await bed.jobs.configure({ group: { concurrency: 3 } });
      await bed.jobs.addMany([...jobsOf("a", 5), ...jobsOf("b", 2)]);
      const times = startTimes(bed, forever);
      await bed.cluster.advance(500);
      expect([times.a!.length, times.b!.length]).toEqual([3, 2]);
      expect((await bed.jobs.inspect("a3"))!.reason).toMatchObject({
        kind: "group",
        groupLimit: "concurrency",
        message: expect.stringContaining("concurrency limit of 3 jobs"),
      });
    }),
  );

  it(
    "applies to the jobs that were waiting when it was raised",
    withQueue(async (bed) => {
      await bed.jobs.addMany([...jobsOf("a/é", 4), ...jobsOf("b", 4)]);
      const times = startTimes(bed, forever);
      await bed.cluster.advance(500);
      await bed.jobs.configure({ group: { concurrency: 3 } });
      await bed.cluster.advance(500);
      expect([times["a/é"]!.length, times.b!.length]).toEqual([3, 3]);
    }),
  );

  it.for(["exchange", "transaction"])(
    "starts no job before one that a slow %s has claimed",
    (how) =>
      withQueue(async (bed) => {
        await bed.jobs.configure({ group: { concurrency: 3 } });
        const started: string[] = [];
        const ends = gate();
        const handler = ({ id }: Job<unknown>) => started.push(id) && ends.opened;
        const fast = bed.work(handler);
        await bed.jobs.addMany(jobsOf("a", 1));
        await bed.cluster.until(() => started.length === 1);
        // The second worker hears of its claim a second late, while the first ends its job.
        const slow = bed.work(handler);
        const carry = slow.client.carry.bind(slow.client);
        if (how === "transaction")
          vi.spyOn(ExchangeSupport.prototype, "isAvailable", "get").mockReturnValue(false);
        onTestFinished(() => void vi.restoreAllMocks());
        const claimByTxn = Claimer.prototype.claimByTxn;
        const late = async <T>(claiming: Promise<T>, hasClaimed: (result: T) => boolean) => {
          const result = await claiming;
          if (!hasClaimed(result) || started.length > 1) return result;
          ends.open();
          await bed.cluster.advance(1_000);
          return result;
        };
        vi.spyOn(slow.client, "carry").mockImplementation((command, options) =>
          late(carry(command, options), ({ detail }) => Object(detail).taken?.length > 0),
        );
        vi.spyOn(Claimer.prototype, "claimByTxn").mockImplementation(function (...args) {
          return late(claimByTxn.apply(this, args), ({ claims }) => claims[0]?.job.id === "a1");
        });
        await bed.cluster.advance(200);
        await bed.jobs.addMany(jobsOf("a", 3).slice(1));
        await bed.drained();
        expect(started).toEqual(["a0", "a1", "a2"]);
        expect(slow.stats.claimed * fast.stats.claimed).toBeGreaterThan(0);
      })(),
  );

  it(
    "ignores the start of a job that an older worker has ended",
    withQueue(async (bed) => {
      await bed.jobs.configure({ group: { concurrency: 2 } });
      await bed.client.put("_coordination/jobs/q/starting/a", '"gone"');
      await bed.jobs.pause();
      await bed.jobs.addMany(jobsOf("a", 3));
      await bed.jobs.cancel("a0");
      expect(await bed.keys()).toContain("slot/a/a1");
      expect(await bed.keys()).not.toContain("starting/a");
    }),
  );

  it(
    "is refused if it is null, or contradicts groupConcurrency",
    withQueue(async ({ jobs }) => {
      await expect(jobs.configure({ group: { concurrency: null } })).rejects.toThrow(/1 to 1000/);
      const both = { group: { concurrency: 2 }, groupConcurrency: 3 };
      await expect(jobs.configure(both)).rejects.toThrow(/groupConcurrency must be left out/);
    }),
  );
});

describe("group.rate", () => {
  const rate = { max: 2, perMs: 1_000 };

  it(
    "limits each group for itself, and keeps the others' jobs waiting unclaimed",
    withQueue(async (bed) => {
      await bed.jobs.configure({ group: { rate } });
      await bed.jobs.addMany([...jobsOf("a", 6), ...jobsOf("b", 2)]);
      const times = startTimes(bed);
      await bed.cluster.advance(500);
      expect([times.a!.length, times.b!.length]).toEqual([2, 2]);
      expect(await bed.jobs.counts()).toMatchObject({ waiting: 4, delayed: 0, active: 0 });
      const reason = { kind: "group", groupLimit: "rate" };
      expect((await bed.jobs.inspect("a2"))!.reason).toMatchObject(reason);
      expect(await bed.jobs.status()).toMatchObject({ reason, limits: { groupRate: rate } });
      await bed.drained();
      expect(peak(times.a!, rate.perMs)).toBe(2);
      expect(times.a!.at(-1)! - times.a![0]!).toBeLessThan(2_500);
    }),
  );

  it(
    "admits a job that is added while the rate is used up",
    withQueue(async (bed) => {
      await bed.jobs.configure({ group: { rate } });
      const times = startTimes(bed);
      for (const job of jobsOf("a", 3)) {
        await bed.jobs.addMany([job]);
        await bed.cluster.advance(200);
      }
      expect(await bed.jobs.get("a2")).toMatchObject({ state: "waiting", startedAt: undefined });
      await bed.drained();
      expect(times.a![2]! - times.a![0]!).toBeGreaterThanOrEqual(rate.perMs);
    }),
  );

  it(
    "counts retries, which wait without using an attempt",
    withQueue(async (bed) => {
      await bed.jobs.configure({ group: { rate } });
      await bed.jobs.add(null, { id: "a", group: "a", attempts: 5, backoff: { fixedMs: 0 } });
      const times = startTimes(bed, () => Promise.reject(new Error("no")));
      await bed.cluster.advance(500);
      expect(await bed.jobs.inspect("a")).toMatchObject({
        attempts: 2,
        reason: { groupLimit: "rate" },
      });
      await bed.drained();
      expect([times.a!.length, peak(times.a!, rate.perMs)]).toEqual([5, 2]);
    }),
  );

  it(
    "lets the waiting jobs start once it is removed",
    withQueue(async (bed) => {
      await bed.jobs.configure({ group: { rate: { max: 1, perMs: 3_600_000 } } });
      await bed.jobs.addMany(jobsOf("a", 3));
      startTimes(bed);
      await bed.cluster.advance(500);
      await bed.jobs.configure({ group: { rate: null } });
      await bed.drained(1_000);
      expect((await bed.jobs.status())!.limits).not.toHaveProperty("groupRate");
    }),
  );

  it(
    "is not paused by the hold with which 0.6.0 keeps older workers away",
    withQueue(async (bed) => {
      const key = "_coordination/jobs/q/live/config";
      const stored = async () => JSON.parse((await bed.client.getString(key))!);
      await bed.jobs.configure({ group: { rate } });
      const held = { ...(await stored()), pausedUntil: 8.64e15, allPausedUntil: 0 };
      await bed.client.put(key, JSON.stringify(held));
      await bed.jobs.add(null, { group: "g" });
      bed.work(() => undefined);
      await bed.drained();
      await bed.jobs.configure({ group: { rate: null } });
      expect(await stored()).not.toHaveProperty("pausedUntil");
    }),
  );
});

it.for([{ concurrency: 2 }, { concurrency: 2, rate: { max: 1, perMs: 60_000 } }])(
  "adds jobs of 1,000 groups at once, with the limits %j",
  async (group) => {
    const { jobs } = await testQueue();
    await jobs.configure({ group });
    await jobs.addMany(numbers(1_000).map((data) => ({ data, group: `g${data}` })));
    const worker = jobs.work(() => undefined, { concurrency: 100 });
    await expect.poll(() => worker.stats.completed, { timeout: 20_000 }).toBe(1_000);
  },
);
