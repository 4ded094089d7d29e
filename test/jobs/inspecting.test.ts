import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { PermanentFailure, queue } from "../../src/jobs/index.ts";
import { readFailures, withFailure } from "../../src/jobs/store/failure-log.ts";
import type { JobRecord } from "../../src/jobs/store/job-record.ts";
import { testQueue } from "./engine-bed.ts";

const hourMs = 3_600_000;
const atOnce = { backoff: { fixedMs: 0 } };

describe("the attempts of a job", () => {
  it("have their errors with stack traces, also from before a retry", async () => {
    const { jobs, onError, until } = await testQueue();
    let runs = 0;
    jobs.work(() => (++runs <= 3 ? Promise.reject(new RangeError(`run ${runs}`)) : "ok"), {
      onError,
    });
    await jobs.add(null, { id: "a", attempts: 2, ...atOnce });
    await until("a", "failed");
    expect((await jobs.inspect("a"))?.reason?.message).toBe(
      'It has failed after 2 attempts with "RangeError: run 2".',
    );
    await jobs.retry("a");
    await jobs.result("a");
    const { attemptLog, finishedAt } = (await jobs.inspect("a"))!;
    const stack = expect.stringContaining("inspecting.test");
    expect(attemptLog).toMatchObject([
      { attempt: 1, error: { message: "run 1", stack } },
      { attempt: 2, error: { message: "run 2", stack } },
      { attempt: 1, error: { message: "run 3", stack } },
      { attempt: 2, error: undefined, endedAt: finishedAt },
    ]);
    const times = attemptLog.flatMap(({ startedAt, endedAt }) => [startedAt!, endedAt!]);
    expect(times).toEqual(times.filter(Number.isInteger).sort());
  });

  it("keep a record small, and the newest failures in order, whatever the errors are", async () => {
    const text = fc.constantFrom(
      "",
      "short",
      '"\\\n'.repeat(150),
      "語".repeat(330),
      "😀".repeat(240),
    );
    const errors = fc.array(
      fc.record({ name: fc.constant("Error"), message: text, stack: text.map((one) => one + one) }),
      { minLength: 1, maxLength: 30 },
    );
    await fc.assert(
      fc.property(errors, (thrown) => {
        let record = { state: "delayed" } as JobRecord;
        for (const [at, error] of thrown.entries()) {
          const ended = { ...record, attempts: at + 1, startedAt: at };
          record = JSON.parse(JSON.stringify({ ...ended, ...withFailure(ended, error, at + 0.5) }));
        }
        expect(JSON.stringify(record.earlier ?? []).length).toBeLessThanOrEqual(4_500);
        const log = readFailures(record);
        expect(log.length).toBeGreaterThanOrEqual(Math.min(thrown.length, 3));
        expect(log.length).toBeLessThanOrEqual(10);
        expect(log.at(-1)?.error).toEqual(thrown.at(-1));
        for (const [at, { attempt, startedAt, endedAt, error }] of log.entries()) {
          const index = thrown.length - log.length + at;
          expect([attempt, startedAt, endedAt]).toEqual([index + 1, index, index + 0.5]);
          const { message } = thrown[index]!;
          expect(message.startsWith(error!.message.replace(/.?…$/, ""))).toBe(true);
          expect(error!.message.length).toBeGreaterThanOrEqual(Math.min(message.length, 60));
        }
      }),
    );
  });

  it("have no times where a worker of 0.3.0 has replaced the error", () => {
    const [ours, theirs] = [
      { name: "Error", message: "ours" },
      { name: "Error", message: "theirs" },
    ];
    const first = { state: "delayed", attempts: 1, startedAt: 1 } as JobRecord;
    const record = { ...first, ...withFailure(first, ours, 2), attempts: 2, error: theirs };
    expect(readFailures(record)).toEqual([{ attempt: 2, error: theirs }]);
  });

  it("give way to a result and to the last stack trace if values must be small", async () => {
    const { jobs, onError, until } = await testQueue({ valueBytesMax: 4_096 });
    jobs.work(
      ({ id, attempt }) => {
        if (id === "ok" && attempt === 3) return "r".repeat(2_500);
        const stack = `${attempt}`.repeat(attempt === 4 ? 2_000 : 900);
        throw Object.assign(new Error(`try ${attempt}`), { stack });
      },
      { onError },
    );
    await jobs.addMany(["ok", "bad"].map((id) => ({ id, data: null, attempts: 4, ...atOnce })));
    expect(await jobs.result("ok")).toHaveLength(2_500);
    expect((await until("bad", "failed")).error?.stack).toBe("4".repeat(2_000));
  });

  it("do not keep many jobs with long errors from being retried and listed", async () => {
    const { jobs, onError } = await testQueue();
    const many = Array.from({ length: 260 }, () => ({ data: null, attempts: 5, ...atOnce }));
    await jobs.addMany(many);
    const worker = jobs.work(
      ({ attempt }) => Promise.reject(new Error(`${attempt}`.repeat(3_000))),
      { concurrency: 260, onError },
    );
    await expect.poll(async () => (await jobs.counts()).failed, { timeout: 50_000 }).toBe(260);
    await worker.close();
    const { jobs: listed } = await jobs.list("failed", { limit: 1_000 });
    expect(listed).toHaveLength(260);
    expect((await jobs.inspect(listed[0]!.id))?.attemptLog.length).toBeGreaterThanOrEqual(4);
    expect(await jobs.retryAll()).toBe(260);
  });
});

describe("the steps of a job", () => {
  it("are listed as they were reached, with their times, results and children", async () => {
    const { jobs, client, engine, until } = await testQueue();
    await jobs.add(null, { id: "a" });
    await jobs.send("a", "early", 1);
    jobs.work(async (job) => {
      await job.step("z/fetch", () => engine.skipTime(5_000).then(() => ({ rows: 3 })));
      await job.sleep("nap", hourMs);
      await job.waitFor("reply", { timeoutMs: hourMs });
      await job.children("parts", "parts", [{ data: "ok" }, { data: "bad" }], { allSettled: true });
      await Promise.race([job.waitFor("approved"), job.sleep("limit", 9 * hourMs)]);
    });
    const reaches = async (name: string) => {
      await expect.poll(async () => (await jobs.get("a"))?.waitingFor?.[0]?.name).toBe(name);
      await engine.skipTime(1_000);
      return (await jobs.inspect("a"))!;
    };
    const napping = await reaches("nap");
    expect(napping.steps.at(-1)).toMatchObject({ state: "waiting", until: napping.runAt });
    await jobs.runNow("a");
    await reaches("reply");
    await engine.skipTime(hourMs);
    expect((await reaches("parts")).steps.at(-1)?.children).toMatchObject({
      unfinished: 2,
      jobs: [{ queue: "parts", state: "unfinished" }, {}],
    });
    const failing = { onError: () => undefined };
    queue(client, "parts").work(
      ({ data }) => data === "ok" || Promise.reject(new PermanentFailure("no")),
      failing,
    );
    await reaches("approved");
    await jobs.send("a", "approved", { by: "ann" });
    await until("a", "completed");
    const { steps, attemptLog, addedAt } = (await jobs.inspect("a"))!;
    const [early, fetch, nap, reply, parts, ...race] = steps;
    expect([early, fetch, nap, reply, parts]).toMatchObject([
      { kind: "signal", name: "early", state: "done", startedAt: undefined, result: 1 },
      { kind: "step", name: "z/fetch", state: "done", result: { rows: 3 } },
      { kind: "sleep", state: "done", startedAt: napping.steps.at(-1)?.startedAt },
      { kind: "signal", state: "timed-out" },
      { kind: "children", state: "failed", children: { completed: 1, failed: 1, unfinished: 0 } },
    ]);
    expect(parts?.children?.jobs).toMatchObject([
      { queue: "parts", state: "failed", error: { message: "no" } },
      { queue: "parts", state: "completed" },
    ]);
    expect(race.sort((a, b) => a.name.localeCompare(b.name))).toMatchObject([
      { name: "approved", state: "done", result: { by: "ann" } },
      { name: "limit", state: "abandoned" },
    ]);
    const seconds = [fetch, nap, reply, parts, race[0]].map(
      (one) => (one!.endedAt! - one!.startedAt!) / 1_000,
    );
    for (const [at, least] of [5, 1, 3_600, 1, 1].entries())
      expect(seconds[at]).toBeGreaterThanOrEqual(least - 0.01);
    // The attempt spans its waits.
    expect(attemptLog).toHaveLength(1);
    expect(attemptLog[0]!.startedAt! - addedAt).toBeLessThan(hourMs);
  });

  it("name the child that has made the job fail", async () => {
    const { jobs, onError, until } = await testQueue();
    await jobs.add("parent", { id: "a" });
    jobs.work(
      (job) =>
        job.data === "parent"
          ? job.child("part", jobs, "child")
          : Promise.reject(new PermanentFailure("no")),
      { onError },
    );
    await until("a", "failed");
    expect((await jobs.inspect("a"))?.steps).toMatchObject([
      {
        state: "failed",
        children: { failed: 1, jobs: [{ queue: "q", error: { message: "no" } }] },
      },
    ]);
  });
});
