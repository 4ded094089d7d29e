import { describe, expect, it, onTestFinished, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import { ClientSession, type EngineClient } from "../../src/client/index.ts";
import { dateMsOf } from "../../src/coordination/recipe-ports.ts";
import { HistoryRecorder } from "../../src/jobs/history/history-recorder.ts";
import { readTotals } from "../../src/jobs/history/stored-totals.ts";
import { PermanentFailure, type QueueMinute, queue } from "../../src/jobs/index.ts";
import { historySourceOf } from "../../src/jobs/store/history-source.ts";
import { QueueStore } from "../../src/jobs/store/queue-store.ts";
import { fillStore, gate, testQueue } from "./engine-bed.ts";
import { forever, numbers, withQueue } from "./queue-bed.ts";

const minuteMs = 60_000;
const prefix = "_coordination/jobs/q/";

function total(
  minutes: readonly QueueMinute[],
  field: "completed" | "failed" | "failedAttempts",
): number {
  return minutes.reduce((sum, minute) => sum + minute[field]!, 0);
}

function recorderOf(client: EngineClient): HistoryRecorder {
  return new HistoryRecorder(historySourceOf(new QueueStore(client, "q")), (error) => {
    throw error;
  });
}

/** A queue whose date is at the start of a minute, so that the test does not cross into the next. */
async function minuteBed(settings?: Parameters<typeof testQueue>[0]) {
  const bed = await testQueue(settings);
  const { engine, client, jobs } = bed;
  const now = () => dateMsOf(AbstractKvClient.clockOf(client));
  await engine.skipTime(Math.ceil(minuteMs - (now() % minuteMs)));
  return {
    ...bed,
    now,
    add: (count: number, options = (_at: number) => ({})) =>
      jobs.addMany(numbers(count).map((data) => ({ data, ...options(data) }))),
    depths: async (last: number) => (await jobs.history()).slice(-last).map((one) => one.waiting),
    /** Runs `count` jobs with a worker of their own. */
    async run(count: number) {
      const done = gate();
      let left = count;
      const worker = jobs.work(() => void (--left === 0 && done.open()), { concurrency: 50 });
      await done.opened;
      await worker.close();
    },
  };
}

describe("history", () => {
  it(
    "sums the workers within seconds, counts removed jobs, and then leaves the store alone",
    withQueue(async (bed) => {
      const { jobs, cluster, client } = bed;
      await jobs.configure({ keep: { completed: { count: 0 } } });
      for (const _ of numbers(3))
        bed.work(({ data, attempt }) => {
          if (data === 0) throw new PermanentFailure("never");
          if (data === 1 && attempt === 1) throw new Error("not yet");
        });
      await jobs.addMany(numbers(12).map((data) => ({ data, backoff: { fixedMs: 0 } })));
      await bed.drained();
      await cluster.advance(3_100);
      const minutes = await jobs.history();
      expect([minutes.length, total(minutes, "completed"), total(minutes, "failed")]).toEqual([
        60, 11, 1,
      ]);
      expect((await jobs.counts()).completed).toBe(0);
      const before = (await client.range(prefix)).revision;
      const reads = vi.spyOn(AbstractKvClient.prototype, "range");
      await cluster.advance(7_000);
      const calls = reads.mock.calls.length;
      reads.mockRestore();
      expect([calls, (await client.range(prefix)).revision]).toEqual([0, before]);
    }),
  );

  it(
    "counts the attempts of a worker that has died",
    withQueue(async (bed) => {
      await bed.jobs.add(1, { attempts: 1 });
      await bed.jobs.add(2, { attempts: 2 });
      const doomed = bed.work(forever, { ttlMs: 2_000, concurrency: 2 });
      await bed.cluster.advance(500);
      await doomed.client.close();
      bed.work(() => undefined);
      await bed.drained();
      await bed.cluster.advance(3_100);
      expect(total(await bed.jobs.history(), "failed")).toBe(1);
      expect(total(await bed.jobs.history(), "failedAttempts")).toBe(2);
    }),
  );

  it("shows jobs piling up without a worker, and still does when they have run", async () => {
    const { engine, jobs, add, depths, run, now } = await minuteBed();
    await add(2, (at) => ({ priority: at }));
    await engine.skipTime(2 * minuteMs);
    await add(3, () => ({ group: "g" }));
    await engine.skipTime(minuteMs);
    expect(await depths(5)).toEqual([0, 2, 2, 5, 5]);
    await run(5);
    expect(await depths(5)).toEqual([0, 2, 2, 5, 0]);
    const [idle, last] = (await jobs.history()).slice(-2);
    expect(idle).toMatchObject({ completed: 0, waitMs: undefined });
    expect(last).toMatchObject({ at: now() - (now() % minuteMs), completed: 5 });
    expect(last!.waitMs! / minuteMs).toBeCloseTo((2 * 3 + 3 * 1) / 5, 1);
  });

  it("keeps a depth that a worker has counted, when the jobs are then removed", async () => {
    const { engine, jobs, add, depths } = await minuteBed();
    await add(4);
    await engine.skipTime(51_000);
    const started = gate();
    const worker = jobs.work(() => jobs.pause().then(started.open));
    await started.opened;
    await worker.close();
    await engine.skipTime(minuteMs);
    await jobs.removeAll("waiting");
    expect(await depths(2)).toEqual([3, 0]);
  });

  it("stays in seven keys, and forgets what is older than an hour", async () => {
    const { engine, client, jobs, add } = await minuteBed();
    await add(1);
    for (const _ of numbers(18)) {
      await engine.skipTime(5 * minuteMs);
      const recorders = numbers(3).map(() => recorderOf(client));
      for (const recorder of recorders) recorder.ended("completed", "a");
      await Promise.all(recorders.map((recorder) => recorder.close()));
    }
    const { entries } = await client.range({
      start: `${prefix}history/`,
      end: `${prefix}history/7`,
    });
    const minutes = entries.flatMap(({ value }) =>
      Object.keys(JSON.parse(String(Buffer.from(value)))),
    );
    expect([entries.length, minutes.length <= 14]).toEqual([7, true]);
    expect(total(await jobs.history(), "completed")).toBe(12 * 3);
  });

  it("goes with its queue, and does not bring that back", async () => {
    const { client, jobs, add, run } = await minuteBed();
    await Promise.all([add(1), run(1)]);
    const late = recorderOf(client);
    late.ended("completed", "a");
    await jobs.delete();
    await late.close();
    expect((await client.range({ prefix })).count).toBe(0);
    const worker = jobs.work(() => undefined);
    await jobs.result((await jobs.add("old")).id);
    await jobs.delete();
    await jobs.result((await jobs.add("new")).id);
    await worker.close();
    expect(total(await jobs.history(), "completed")).toBe(1);
  });

  it("lets a worker run and close in a full store", async () => {
    const { client, jobs, add, run, warnings } = await minuteBed({ storeBytesMax: 1_048_576 });
    await add(3);
    await fillStore(client);
    await run(3);
    expect([(await jobs.counts()).completed, warnings]).toEqual([3, []]);
  });

  it.each([
    { outcome: "unknown", code: "OUTCOME_UNKNOWN", writes: 1, counted: 1 },
    { outcome: "rejected", code: "CLUSTER_UNAVAILABLE", writes: 2, counted: 1 },
    { outcome: "rejected", code: "DISK_FULL", writes: 1, counted: 0 },
  ] as const)("writes $writes times in all after $code", ({ code, outcome, writes, counted }) =>
    withQueue(async ({ jobs, client, cluster }) => {
      await jobs.add(1);
      const { execute } = ClientSession.prototype;
      const spy = vi.spyOn(ClientSession.prototype, "execute");
      onTestFinished(() => spy.mockRestore());
      spy.mockImplementationOnce(async function (this: ClientSession, ...given) {
        if (outcome === "unknown") await execute.apply(this, given);
        throw new EngineError(code, "injected", { outcome });
      });
      recorderOf(client).ended("completed", "a");
      await cluster.advance(7_000);
      expect(spy).toHaveBeenCalledTimes(writes);
      expect(total(await queue(client, "q").history(), "completed")).toBe(counted);
      expect((await readTotals(client, prefix)).outcomes[0] ?? 0).toBe(counted);
    })(),
  );
});
