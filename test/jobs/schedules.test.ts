import { describe, expect, it, vi } from "vitest";
import { transact } from "../../src/coordination/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { fillStore, testQueue } from "./engine-bed.ts";
import { numbers, type QueueBed, withQueue, withWarnings } from "./queue-bed.ts";

const everyMinute = "* * * * *";
const minuteMs = 60_000;

/** Moves to ten seconds after a whole minute, and returns that minute. */
async function pastMinute({ cluster }: QueueBed): Promise<number> {
  const now = cluster.clock.wallMs();
  const minute = Math.ceil(now / minuteMs) * minuteMs;
  await cluster.advance(minute + 10_000 - now);
  return minute;
}

/** Starts workers, and returns the scheduled times of their jobs, in minutes after `from`. */
function minutes(bed: QueueBed, from: number, workers = 1): number[] {
  const seen: number[] = [];
  for (const _ of numbers(workers))
    bed.work(({ schedule }) => void seen.push((schedule!.at.getTime() - from) / minuteMs));
  return seen;
}

describe("a stored schedule", () => {
  it(
    "runs at the hour of its new time zone once it is replaced",
    withQueue(async ({ jobs }) => {
      const hourIn = async (timezone: string) => {
        const { nextAt } = await jobs.schedule("daily", "0 9 * * *", null, { timezone });
        return new Date(nextAt!).getUTCHours();
      };
      expect([await hourIn("UTC"), await hourIn("Asia/Tokyo")]).toEqual([9, 0]);
    }),
  );

  it(
    "adds one job for each time, with its data and options, however many workers there are",
    withQueue(async (bed) => {
      const from = await pastMinute(bed);
      const stored = await bed.jobs.schedule(
        "é",
        everyMinute,
        { a: 1 },
        { group: "g", attempts: 2 },
      );
      expect(stored).toMatchObject({ id: "é", timezone: "UTC", nextAt: from + minuteMs });
      const seen = minutes(bed, from, 3);
      await bed.cluster.advance(2 * minuteMs);
      expect(seen).toEqual([1, 2]);
      const { lastAt, lastJobId, nextAt } = (await bed.jobs.getSchedule("é"))!;
      expect([lastAt, nextAt]).toEqual([from + 2 * minuteMs, from + 3 * minuteMs]);
      expect(await bed.jobs.get(lastJobId!)).toMatchObject({
        ...{ data: { a: 1 }, group: "g", attemptsMax: 2 },
        schedule: { id: "é", at: lastAt },
      });
    }),
  );

  it(
    "follows its time zone",
    withQueue(async ({ jobs }) => {
      const { nextAt } = await jobs.schedule("a", "0 9 * * *", null, { timezone: "Asia/Kolkata" });
      expect(new Date(nextAt!).toISOString()).toMatch(/T03:30:00/);
    }),
  );

  it.for([
    { options: {}, expected: [3, 4], missedAt: 2 },
    { options: { graceMs: 1_000 }, expected: [4], missedAt: 3 },
    { options: { missed: "run" }, expected: [3, 4], missedAt: 2 },
    { options: { missed: "run", graceMs: 1_000 }, expected: [3, 4], missedAt: undefined },
    { options: { graceMs: Infinity }, expected: [1, 2, 3, 4], missedAt: undefined },
  ])("after three minutes without a worker, with $options", ({ options, expected, missedAt }) =>
    withWarnings(async (bed, warnings) => {
      const from = await pastMinute(bed);
      await bed.jobs.schedule("a", everyMinute, null, options);
      await bed.cluster.advance(3 * minuteMs);
      const seen = minutes(bed, from);
      await bed.cluster.advance(minuteMs);
      expect(seen).toEqual(expected);
      expect((await bed.jobs.getSchedule("a"))!.missedAt).toBe(
        missedAt && from + missedAt * minuteMs,
      );
      const isReported = missedAt !== undefined && options.missed !== "run";
      expect(warnings).toEqual(
        isReported ? [expect.stringMatching(/"a" has missed its time/)] : [],
      );
    })(),
  );

  it(
    "changes nothing if it is stored again, and keeps a time that is due if it is replaced",
    withQueue(async (bed) => {
      const from = await pastMinute(bed);
      await bed.jobs.schedule("a", everyMinute, "old");
      await bed.cluster.advance(minuteMs);
      const revision = async () => (await bed.client.range("x")).revision;
      const before = await revision();
      await bed.jobs.schedule("a", everyMinute, "old");
      expect(await revision()).toBe(before);
      await bed.jobs.schedule("a", "5,40 * * * * *", "new");
      const seen: unknown[] = [];
      bed.work(({ data, schedule }) => void seen.push([data, (+schedule!.at - from) / 1_000]));
      await bed.cluster.advance(40_000);
      expect(seen).toEqual([
        ["new", 60],
        ["new", 100],
      ]);
    }),
  );

  it(
    "adds no jobs for the times of a pause, which outlasts a new call of schedule",
    withQueue(async (bed) => {
      const from = await pastMinute(bed);
      const seen = minutes(bed, from);
      await bed.jobs.schedule("a", everyMinute, 1);
      expect(await bed.jobs.pauseSchedule("a")).toBe(true);
      expect(await bed.jobs.schedule("a", "*/1 * * * *", 2)).toMatchObject({ isPaused: true });
      await bed.cluster.advance(minuteMs);
      await bed.jobs.resumeSchedule("a");
      await bed.cluster.advance(minuteMs);
      expect(await bed.jobs.removeSchedule("a")).toBe(true);
      await bed.cluster.advance(minuteMs);
      expect(seen).toEqual([2]);
      expect(await bed.jobs.pauseSchedule("a")).toBe(false);
      expect((await bed.keys()).filter((key) => /^(due|schedule|template)/.test(key))).toEqual([]);
    }),
  );

  it(
    "is paused if its worker cannot use it, and holds up no other",
    withWarnings(async (bed, warnings) => {
      const from = await pastMinute(bed);
      for (const id of ["a", "b"]) await bed.jobs.schedule(id, everyMinute, null);
      const key = "_coordination/jobs/q/schedule/a";
      await bed.client.put(key, (await bed.client.getString(key))!.replace("UTC", "Mars/Tharsis"));
      const seen = minutes(bed, from);
      await bed.cluster.advance(minuteMs);
      expect(seen).toEqual([1]);
      expect((await bed.jobs.getSchedule("a"))!.isPaused).toBe(true);
      expect(warnings).toEqual([expect.stringMatching(/"a" cannot be used.*Mars/)]);
    }),
  );

  it(
    "waits for room in a full queue",
    withQueue(async (bed) => {
      const from = await pastMinute(bed);
      await bed.jobs.configure({ jobsMax: 2 });
      await bed.jobs.pause();
      for (const id of ["a", "b", "c"]) await bed.jobs.schedule(id, everyMinute, null);
      const seen = minutes(bed, from);
      await bed.cluster.advance(minuteMs);
      expect((await bed.jobs.counts()).waiting).toBe(2);
      await bed.jobs.resume();
      await bed.cluster.advance(10_000);
      expect(seen).toEqual([1, 1, 1]);
    }),
  );
});

it("changes schedules with the rest of a transaction, or not at all", async () => {
  const { client, jobs } = await testQueue();
  await jobs.schedule("old", everyMinute, null);
  const change = (fails: boolean) =>
    transact(client, async (tx) => {
      await jobs.schedule("new", everyMinute, null, { tx });
      await jobs.pauseSchedule("new", { tx });
      await jobs.removeSchedule("old", { tx });
      if (fails) throw new Error("no");
    });
  await expect(change(true)).rejects.toThrow("no");
  expect((await jobs.schedules()).schedules).toMatchObject([{ id: "old", isPaused: false }]);
  await change(false);
  expect((await jobs.schedules()).schedules).toMatchObject([{ id: "new", nextAt: undefined }]);
});

it("lists schedules in pages, and deletes them with their queue", async () => {
  const { client, jobs } = await testQueue();
  await Promise.all(["c", "a", "b"].map((id) => jobs.schedule(id, everyMinute, id)));
  const first = await jobs.schedules({ limit: 2 });
  expect(first).toMatchObject({ schedules: [{ data: "a" }, { data: "b" }], next: "b" });
  expect(await jobs.schedules({ after: "b" })).toMatchObject({ schedules: [{}], next: undefined });
  expect((await jobs.status())!.schedules).toBe(3);
  await jobs.delete();
  expect((await client.range({ prefix: "_coordination/jobs/" })).count).toBe(0);
});

it("refuses a bad expression, zone or data, and stores nothing", async () => {
  const { client, keys } = await testQueue();
  const jobs = queue(client, "q", { check: (data) => Number.isInteger(data) || assertNumber() });
  await expect(jobs.schedule("a", "61 * * * *", 1)).rejects.toThrow(/cannot use the cron/);
  await expect(jobs.schedule("a", everyMinute, 1, { timezone: "Mars" })).rejects.toThrow(/Mars/);
  await expect(jobs.schedule("a", everyMinute, "1")).rejects.toThrow(/fails the queue's check/);
  expect(await keys()).toEqual([]);
});

function assertNumber(): never {
  throw new Error("not a number");
}

it("lets a full store pause and remove a schedule", async () => {
  const { client, jobs } = await testQueue({ storeBytesMax: 4_000_000 });
  await jobs.schedule("a", everyMinute, null);
  await fillStore(client);
  await expect(jobs.schedule("b", everyMinute, null)).rejects.toMatchObject({ code: "DISK_FULL" });
  expect([await jobs.pauseSchedule("a"), await jobs.removeSchedule("a")]).toEqual([true, true]);
});

it("misses no schedule because many others were due before it", async () => {
  const { engine, client, jobs } = await testQueue();
  const count = 1_200;
  await jobs.pause();
  await transact(client, (tx) =>
    Promise.all(numbers(count).map((at) => jobs.schedule(`${at}`, "0 0 1 1 *", at, { tx }))),
  );
  const { nextAt } = (await jobs.getSchedule("0"))!;
  await engine.skipTime(nextAt! - Date.now() + 1_000);
  const getMulti = client.getMulti.bind(client);
  // The first transaction takes ten minutes.
  vi.spyOn(client, "getMulti").mockImplementationOnce(async (...args) => {
    await engine.skipTime(10 * minuteMs);
    return await getMulti(...args);
  });
  jobs.work(() => undefined);
  await expect.poll(async () => (await jobs.counts()).waiting, { timeout: 5_000 }).toBe(count);
});
