// @group processes
import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { listSchedules, schedule } from "../../src/coordination/index.ts";
import { checkHealth, jobMetrics } from "../../src/host/console.ts";
import type { Engine } from "../../src/index.ts";
import { type JobHandler, queue } from "../../src/jobs/index.ts";
import { bullmqBed, emitted } from "../adapters/bullmq-bed.ts";
import { fillStore, gate, testEngine, testQueue } from "../jobs/engine-bed.ts";
import { forever, numbers } from "../jobs/queue-bed.ts";

const hourMs = 3_600_000;
const patient = { attempts: 9, backoff: { fixedMs: hourMs } };
const refuse = () => Promise.reject(new Error("status 401"));

/** Returns the samples by their name and the values of their labels, apart from the cluster. */
async function scrape(engine: Engine): Promise<Record<string, number>> {
  const samples = (await jobMetrics(engine)).matchAll(
    /^d_engine_(\w+)\{(.*)cluster="\w+"\} (\S+)$/gm,
  );
  return Object.fromEntries(
    [...samples].map(([, name, labels = "", value]) => [
      name + labels.replace(/\w+="(.*?)",/g, " $1"),
      Number(value),
    ]),
  );
}

async function failing(engine: Engine) {
  return (await checkHealth(engine)).problems.filter(({ message }) =>
    /^Most attempts/.test(message),
  );
}

/** Runs the jobs that are ready, and stores the figures by closing the worker. */
async function drain(
  { jobs, onError }: Awaited<ReturnType<typeof testQueue>>,
  handler: JobHandler<unknown, unknown>,
) {
  await using _ = jobs.work(handler, { concurrency: 10, onError });
  await expect.poll(() => jobs.counts(), { interval: 5 }).toMatchObject({ waiting: 0, active: 0 });
}

describe("a queue", () => {
  it.each<{ name: string; outcome: string; handler: JobHandler<unknown, unknown> }>([
    { name: "errors", outcome: "retried", handler: refuse },
    { name: "timeouts", outcome: "retried", handler: (job) => (job.attempt === 1 ? forever() : 1) },
    {
      name: "failed steps",
      outcome: "step_retried",
      handler: (job) => job.step("call", refuse, patient),
    },
  ])("is failing after $name, and through a long backoff", async ({ name, outcome, handler }) => {
    const bed = await testQueue();
    const { engine, jobs } = bed;
    await jobs.addMany(
      numbers(6).map((data) => ({
        data,
        ...patient,
        ...(name === "timeouts" && { timeoutMs: 1 }),
      })),
    );
    await drain(bed, handler);
    await engine.skipTime(hourMs / 2);
    const message = "Most attempts fail. 6 jobs are backing off; the latest failed 30 min ago.";
    expect(await failing(engine)).toEqual([
      { severity: "error", area: "jobs", name: "q", message },
    ]);
    expect(await scrape(engine)).toMatchObject({
      [`queue_attempts_total q ${outcome}`]: 6,
      "queue_attempts_total q failed": 0,
      "queue_run_duration_seconds_count q": 6,
      "queue_backing_off_jobs q": 6,
      "queue_failing q": 1,
    });
    expect((await jobs.history()).reduce((sum, one) => sum + one.failedAttempts!, 0)).toBe(6);
  });

  it("recovers when its jobs get as far as a planned sleep", async () => {
    const bed = await testQueue();
    await bed.jobs.addMany(numbers(6).map((data) => ({ data, ...patient })));
    await drain(bed, refuse);
    await bed.jobs.runAllNow();
    await drain(bed, (job) => job.sleep("trial", 24 * hourMs));
    expect(await scrape(bed.engine)).toMatchObject({
      "queue_failing q": 0,
      "queue_backing_off_jobs q": 0,
      "queue_jobs q delayed": 6,
    });
  });

  it("is not failing while long jobs get past their failed steps", async () => {
    const { engine, jobs } = await testQueue();
    await jobs.addMany(numbers(6).map((data) => ({ data })));
    let passed = 0;
    const worker = jobs.work(
      async (job) => {
        await job.step("flaky", ({ attempt }) => attempt > 1 || refuse(), {
          attempts: 2,
          backoff: { fixedMs: 0 },
        });
        await job.step("long", () => ++passed && forever());
      },
      { concurrency: 6 },
    );
    await expect.poll(() => passed).toBe(6);
    await worker.close({ timeoutMs: 1 });
    expect(await scrape(engine)).toMatchObject({
      "queue_attempts_total q step_retried": 6,
      "queue_failing q": 0,
    });
  });

  it("has histograms of waiting time and run time", async () => {
    const bed = await testQueue();
    await bed.jobs.add(1);
    await bed.engine.skipTime(120_000);
    expect(await scrape(bed.engine)).toMatchObject({ "queue_lacks_worker q": 1 });
    const [started, release] = [gate(), gate()];
    const worker = bed.jobs.work(() => Promise.all([started.open(), release.opened]).then(() => 1));
    await started.opened;
    await bed.engine.skipTime(600_000);
    release.open();
    await worker.close();
    expect(await scrape(bed.engine)).toMatchObject({
      "queue_wait_duration_seconds_bucket q 60": 0,
      "queue_wait_duration_seconds_bucket q 300": 1,
      "queue_run_duration_seconds_bucket q 300": 0,
      "queue_run_duration_seconds_bucket q 900": 1,
      "queue_run_duration_seconds_bucket q +Inf": 1,
      "queue_run_duration_seconds_sum q": expect.closeTo(600, -2),
    });
  });

  it("is failing if its jobs sleep twice, and then fail their only attempt", async () => {
    const bed = await testQueue();
    await bed.jobs.addMany(numbers(6).map((data) => ({ data, attempts: 1 })));
    for (const _ of numbers(3)) {
      expect(await failing(bed.engine)).toEqual([]);
      await drain(bed, async (job) => {
        for (const name of ["trial", "grace"]) await job.sleep(name, hourMs);
        await refuse();
      });
      await bed.jobs.runAllNow();
    }
    expect(await failing(bed.engine)).toHaveLength(1);
  });

  it("counts the runs that have dropped output", async () => {
    const bed = await testQueue({ valueBytesMax: 4_096 });
    await bed.jobs.addMany([{ data: 10 }, { data: 5_000 }]);
    await drain(bed, (job) => job.emit("x".repeat(Number(job.data))));
    expect(await scrape(bed.engine)).toMatchObject({ "queue_output_drops_total q": 1 });
  });

  it("has no history if a minute is unreadable", async () => {
    const { client, jobs } = await testQueue();
    await client.put("_coordination/jobs/q/history/0", "{");
    await expect(jobs.history()).rejects.toMatchObject({ code: "INVALID_RESPONSE" });
  });

  it.each(["{", "null", '{"outcomes":["x"],"ran":7}'])(
    "starts over after the totals %s",
    async (text) => {
      const bed = await testQueue();
      await bed.client.put("_coordination/jobs/q/history/7", text);
      await bed.jobs.add(1);
      await drain(bed, () => 1);
      expect(await scrape(bed.engine)).toMatchObject({ "queue_attempts_total q completed": 1 });
    },
  );

  it("keeps its figures in small keys, whose rows 0.4.0 can skip", async () => {
    const bed = await testQueue();
    await bed.jobs.addMany(
      numbers(20).map((data) => ({ data, id: `${data}`.padEnd(100, "x"), ...patient })),
    );
    await drain(bed, refuse);
    for (const { key, value } of (
      await bed.client.range({ prefix: "_coordination/jobs/q/history/" })
    ).entries) {
      expect(String(Buffer.from(key))).toMatch(/\/\d$/);
      expect(value.length).toBeLessThan(300);
      expect(Object.values(JSON.parse(String(Buffer.from(value)))).every(Array.isArray)).toBe(true);
    }
  });
});

describe("a BullMQ queue", () => {
  it("is measured apart from a queue with the same name", async () => {
    const { engine, client, work, addMany } = await bullmqBed();
    await queue(client, "mails").add(1);
    const worker = await work(async ({ data }) => data > 0 && refuse());
    await Promise.all([
      emitted(worker, "failed", 6),
      addMany(6, { attempts: 2, backoff: hourMs }),
      addMany(2),
    ]);
    await worker.close();
    expect(await failing(engine)).toMatchObject([{ area: "bullmq", name: "mails" }]);
    expect(await scrape(engine)).toMatchObject({
      "queue_attempts_total mails bullmq completed": 2,
      "queue_attempts_total mails bullmq retried": 5,
      "queue_attempts_total mails bullmq failed": 1,
      "queue_run_duration_seconds_count mails bullmq": 8,
      "queue_wait_duration_seconds_count mails bullmq": 8,
      "queue_backing_off_jobs mails bullmq": 5,
      "queue_failing mails": 0,
    });
  });

  it("counts a stalled job", async () => {
    const { engine, work, addMany } = await bullmqBed();
    const doomed = await work(forever);
    await Promise.all([emitted(doomed, "active"), addMany(1)]);
    const worker = await work(async () => 1);
    await Promise.all([emitted(worker, "completed"), doomed.close(true)]);
    await worker.close();
    expect(await scrape(engine)).toMatchObject({ "queue_attempts_total mails bullmq retried": 1 });
  });
});

describe("a schedule", () => {
  it.each(["ample", "full"])("counts its runs in a store that is %s", async (space) => {
    const { engine, client } = await testEngine({ storeBytesMax: 1_048_576 });
    await engine.skipTime(hourMs - (Date.now() % hourMs) + 10_000);
    const run = async (state: string, work: Parameters<typeof schedule>[3], fill = false) => {
      await using _ = schedule(client, "s", "0 * * * *", work, {
        missed: "skip",
        onError: () => undefined,
      });
      await expect.poll(async () => (await listSchedules(client)).schedules).toHaveLength(1);
      if (fill) await fillStore(client);
      await engine.skipTime(hourMs);
      await expect.poll(() => listSchedules(client)).toMatchObject({ schedules: [{ state }] });
    };
    await run("done", () => 1, space === "full");
    expect(await scrape(engine)).toMatchObject({
      "schedule_failing s": 0,
      "schedule_overdue_seconds s": 0,
    });
    await run("running", ({ signal }) => once(signal, "abort"));
    await run("failed", refuse);
    await engine.skipTime(2 * hourMs);
    expect(await scrape(engine)).toMatchObject({
      "schedule_runs_total s done": 1,
      "schedule_runs_total s stopped": 1,
      "schedule_runs_total s failed": 1,
      "schedule_run_duration_seconds_count s": 2,
      "schedule_wait_duration_seconds_count s": 2,
      "schedule_failing s": 1,
      "schedule_overdue_seconds s": expect.closeTo(3_600, -2),
    });
  });

  it("is omitted after the first 100", async () => {
    const { engine, client } = await testEngine();
    await Promise.all(
      numbers(101).map((at) => client.put(`_coordination/schedule/${at}/record`, "0 done")),
    );
    const samples = await scrape(engine);
    expect(Object.keys(samples).filter((name) => name.startsWith("schedule_failing"))).toHaveLength(
      100,
    );
    expect(samples).toMatchObject({ schedules_omitted: 1 });
  });
});

it("rejects instead of reporting an empty store", async () => {
  const { engine } = await testEngine();
  await engine.close();
  await expect(jobMetrics(engine)).rejects.toMatchObject({ code: "CLOSED" });
});
