import { describe, expect, it } from "vitest";
import type { Job } from "../../src/jobs/index.ts";
import { gate, testQueue } from "./engine-bed.ts";
import { forever, withQueue } from "./queue-bed.ts";

const backoff = { fixedMs: 1 };
const decline = () => Promise.reject(new Error("declined"));

describe("the step that has failed a job", () => {
  it.each<[string, (job: Job<unknown>) => unknown, number[]]>([
    ["its own error", (job) => job.step("charge", decline), [1, 2, 3]],
    [
      "a replaced error",
      (job) => job.step("charge", decline).catch(() => Promise.reject("sorry")),
      [1, 2, 3],
    ],
    ["attempts", (job) => job.step("charge", decline, { attempts: 4 }), [4]],
    [
      "a later first failure",
      (job) => (job.attempt === 1 ? decline() : job.step("charge", decline)),
      [1, 2],
    ],
    ["a timeout of the job", (job) => job.step("charge", forever), [1, 2, 3]],
    [
      "a slower step beside it",
      (job) => Promise.all([job.step("other", () => 1), job.step("charge", decline)]),
      [1, 2, 3],
    ],
  ])("is named after %s", (_, charge, counts) =>
    withQueue(async (bed) => {
      const reports: { step?: string; stepAttempt?: number }[] = [];
      const { id } = await bed.jobs.add(null, { attempts: 3, backoff, timeoutMs: 1_000 });
      bed.work(
        async (job) => {
          await job.step("reserve", () => 1);
          await charge(job);
        },
        { onError: (_error, _job, report) => reports.push(report) },
      );
      await bed.drained();
      expect(reports.filter(({ step }) => step)).toMatchObject(
        counts.map((stepAttempt) => ({ step: "charge", stepAttempt })),
      );
      const { steps, attemptLog } = (await bed.jobs.inspect(id))!;
      expect(steps.filter(({ state }) => state !== "done")).toMatchObject([
        { name: "charge", state: "failed", attempts: counts.at(-1), startedAt: expect.any(Number) },
      ]);
      expect(attemptLog.filter(({ error }) => error?.step === "charge")).toHaveLength(
        counts.length,
      );
      expect(await bed.jobs.retry(id, { fromStep: "charge" })).toBe(true);
    })(),
  );

  it(
    "is not a step whose error was handled, or one that is still running",
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(null, { attempts: 1 });
      bed.work(async (job) => {
        await job.step("charge", decline).catch(() => job.step("invoice", () => 1));
        await Promise.all([job.step("slow", forever), bed.cluster.advance(500).then(decline)]);
      });
      await bed.drained();
      expect((await bed.jobs.get(id))!.error).not.toHaveProperty("step");
    }),
  );

  it("is waiting during the backoff, and keeps its attempts once it is done", async () => {
    const { jobs, until, onError } = await testQueue();
    const { id } = await jobs.add(null, { backoff: { fixedMs: 3_600_000 } });
    jobs.work((job) => job.step("charge", ({ attempt }) => attempt > 1 || decline()), { onError });
    const { runAt } = await until(id, "delayed");
    expect((await jobs.inspect(id))!.steps).toMatchObject([
      { state: "waiting", until: runAt, attempts: 1, error: { message: "declined" } },
    ]);
    await jobs.runNow(id);
    await jobs.result(id);
    expect((await jobs.inspect(id))!.steps).toMatchObject([{ state: "done", attempts: 2 }]);
  });
});

it(
  "names a step from its fifth second, until it ends or its worker dies",
  withQueue(async (bed) => {
    const { id } = await bed.jobs.add(null);
    const done = gate();
    const runningAfter = async (ms: number) => {
      await bed.cluster.advance(ms);
      return (await bed.jobs.inspect(id))!.runningSteps?.map(({ name }) => name);
    };
    const { client } = bed.work(async (job) => {
      await job.step("quick", () => bed.cluster.advance(3_000));
      await Promise.all([job.step("slow", () => done.opened), job.step("stuck", forever)]);
    });
    expect(await runningAfter(7_000)).toBeUndefined();
    expect((await bed.keys()).filter((key) => key.endsWith("_running"))).toEqual([]);
    expect(await runningAfter(3_000)).toEqual(["slow", "stuck"]);
    done.open();
    expect(await runningAfter(1_000)).toEqual(["stuck"]);
    await client.close();
    bed.work(forever);
    expect(await runningAfter(20_000)).toBeUndefined();
    expect(await bed.jobs.get(id)).toMatchObject({ state: "active", attempts: 2 });
  }),
);
