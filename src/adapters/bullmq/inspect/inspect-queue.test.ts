import { once } from "node:events";
import { Queue, QueueEvents } from "bullmq";
import { describe, expect, it } from "vitest";
import { bullmqBed, emitted, moveDate } from "../../../../test/adapters/bullmq-bed.ts";
import { EngineError } from "../../../base/errors.ts";
import { StoreClient } from "../../../console/store/store-client.ts";
import { inspectQueue, type QueueInspector } from "../index.ts";

const connection = {};
const forever = () => new Promise<never>(() => undefined);
const fail = () => Promise.reject(new TypeError("no route"));
const hourMs = 3_600_000;
const refused = (code: string, message: RegExp) => ({
  code,
  outcome: "rejected",
  message: expect.stringMatching(message),
});

/** Returns the reason of the first waiting job, which the status and the job's details must share. */
async function waitingReason(mails: QueueInspector) {
  const [job] = (await mails.list("waiting", { explain: true })).jobs;
  expect((await mails.status())?.reason).toEqual(job?.reason);
  expect((await mails.inspect(job!.id))?.reason).toEqual(job?.reason);
  return job?.reason;
}

describe("the reason of a BullMQ job", () => {
  it("is no worker, a pause, or busy slots", async () => {
    const { mails, queue, work, addMany } = await bullmqBed();
    await addMany(3);
    expect(await waitingReason(mails)).toMatchObject({ kind: "no-worker" });
    await mails.pause();
    const worker = await work(forever, { concurrency: 2 });
    expect(await waitingReason(mails)).toEqual({ kind: "paused", message: "The queue is paused." });
    expect(await queue.isPaused()).toBe(true);
    await Promise.all([emitted(worker, "active", 2), mails.resume()]);
    expect((await waitingReason(mails))?.message).toBe(
      "All slots are busy: 1 worker with 2 slots.",
    );
    expect(await mails.status()).toMatchObject({
      counts: { waiting: 1, active: 2, "waiting-children": 0 },
      workers: [{ slots: 2, process: { pid: process.pid } }],
    });
    expect(await mails.inspect("1")).not.toHaveProperty("reason");
    await worker.close(true);
    expect((await mails.inspect("1"))?.reason?.message).toMatch(/^Its worker has gone/);
  });

  it("is the global concurrency", async () => {
    const { mails, queue, work, addMany } = await bullmqBed();
    await queue.setGlobalConcurrency(1);
    await Promise.all([emitted(await work(forever, { concurrency: 5 }), "active"), addMany(2)]);
    expect((await waitingReason(mails))?.message).toMatch(/concurrency limit of 1 active job/);
    expect((await mails.status())?.limits.concurrency).toBe(1);
  });

  it.each(["queue", "worker"])("is the rate limit of the %s", async (owner) => {
    const { mails, queue, work, addMany } = await bullmqBed();
    if (owner === "queue") await queue.setGlobalRateLimit(2, hourMs);
    const limiter = { max: owner === "queue" ? 9 : 2, duration: hourMs };
    await Promise.all([
      emitted(await work(async () => 1, { limiter }), "completed", 2),
      addMany(3),
    ]);
    const reason = await waitingReason(mails);
    expect(reason?.message).toMatch(/^The rate limit of 2 jobs per 1 h is used up until/);
    expect(reason?.until).toBeGreaterThan(Date.now() + hourMs - 60_000);
    expect((await mails.status())?.limits.rate).toEqual({ max: 2, perMs: hourMs });
    await queue.rateLimit(hourMs);
    expect((await waitingReason(mails))?.message).toMatch(/^A handler has set a rate limit/);
    await work(null);
    expect((await waitingReason(mails))?.kind).toBe(owner === "queue" ? "rate" : "ready");
  });

  it("is a delay, a backoff, or that it is overdue", async () => {
    const { mails, queue, work } = await bullmqBed();
    const worker = await work(fail);
    const added = queue.add("a", {}, { attempts: 3, backoff: 2 * hourMs });
    await Promise.all([emitted(worker, "failed"), added]);
    await worker.close();
    const { timestamp } = await queue.add("b", {}, { delay: hourMs });
    const reasons = async () =>
      (await mails.list("delayed", { explain: true })).jobs.map(({ reason }) => reason);
    const [delay, backoff] = await reasons();
    expect(delay).toMatchObject({ kind: "scheduled", until: timestamp + hourMs });
    expect(backoff?.message).toMatch(/attempt 1 of 3 failed with "TypeError: no route"/);
    expect((await mails.status())?.reason).toBeUndefined();
    moveDate(hourMs + 1_000);
    expect((await reasons())[0]?.message).toMatch(/^It has been due since .* no worker/);
    expect((await mails.status())?.reason?.kind).toBe("no-worker");
  });
});

describe("inspect", () => {
  it("has the data, result, progress, attempts and logs", async () => {
    const { mails, queue, work } = await bullmqBed();
    const worker = await work(async (job) => {
      if (job.attemptsMade < 2) throw new RangeError(`try ${job.attemptsMade + 1}`);
      await job.updateProgress({ percent: 50 });
      await Promise.all(Array.from({ length: 101 }, (_, at) => job.log(`line ${at}`)));
      return { sent: true };
    });
    await Promise.all([emitted(worker, "completed"), queue.add("hi", { to: 1 }, { attempts: 3 })]);
    const job = await mails.inspect("1");
    const stack = expect.stringContaining("inspect-queue.test");
    expect(job).toMatchObject({
      name: "hi",
      state: "completed",
      data: { to: 1 },
      result: { sent: true },
      progress: { percent: 50 },
      attempts: 3,
      attemptsMax: 3,
      steps: [],
      attemptLog: [
        {
          attempt: 1,
          startedAt: undefined,
          error: { name: "RangeError", message: "try 1", stack },
        },
        { attempt: 2, error: { message: "try 2", stack } },
        { attempt: 3, startedAt: job?.startedAt, endedAt: expect.any(Number), error: undefined },
      ],
    });
    expect([job?.logs?.length, job?.logs?.at(-1)]).toEqual([100, "line 100"]);
    expect(await mails.inspect("2")).toBeUndefined();
  });

  it("has the children, and names the failed one that holds up its parent", async () => {
    const { mails, inspector, flows, work, store } = await bullmqBed();
    const child = (jobId: string, opts = {}) => {
      return { name: jobId, queueName: "parts", prefix: "app", opts: { jobId, ...opts } };
    };
    const children = [
      child("good"),
      child("bad"),
      child("ignored", { ignoreDependencyOnFailure: true, removeOnFail: true }),
      child("late", { delay: hourMs }),
    ];
    await flows().add({ name: "all", queueName: "mails", opts: { jobId: "p" }, children });
    const options = { prefix: "app", autorun: false };
    const worker = await work(async ({ id }) => id === "good" || fail(), options, "parts");
    void worker.run();
    await Promise.all([emitted(worker, "failed", 2), emitted(worker, "completed")]);
    const parent = await mails.inspect("p");
    expect(parent?.reason?.message).toBe(
      'It is waiting for 2 children. Job "bad" of queue "app:parts" has failed; retry or remove it.',
    );
    const jobs = [
      { queue: "app:parts", id: "bad", state: "failed", error: { name: "TypeError" } },
      { id: "late", state: "unfinished", endedAt: undefined },
      { id: "ignored", state: "failed", error: { message: "no route" } },
      { id: "good", state: "completed", endedAt: expect.any(Number) },
    ];
    expect(parent?.steps).toMatchObject([
      { state: "waiting", children: { unfinished: 1, completed: 1, failed: 2, jobs } },
    ]);
    const listed = await mails.list("waiting-children", { explain: true });
    expect(listed.jobs[0]?.reason?.message).toBe("It is waiting for 2 children.");
    expect(await inspector("app:parts").inspect("bad")).toMatchObject({
      parent: { queue: "mails", id: "p" },
      reason: { kind: "failed" },
    });
    const getMulti: typeof store.getMulti = (keys) =>
      String(Buffer.from(keys[0]!)).includes("/mails/")
        ? store.getMulti(keys)
        : Promise.reject(new EngineError("PERMISSION_DENIED", "only mails"));
    const limited = await inspectQueue(new StoreClient({ ...store, getMulti }), "mails").inspect(
      "p",
    );
    expect(limited?.steps[0]?.children?.jobs).toHaveLength(4);
  });
});

describe("list", () => {
  async function pages(mails: QueueInspector, state: "waiting" | "completed", limit: number) {
    const all: string[][] = [];
    for (let after: string | undefined; all.length === 0 || after !== undefined;) {
      const page = await mails.list(state, { limit, ...(after && { after }) });
      all.push(page.jobs.map(({ id }) => id));
      after = page.next;
    }
    return all.map((ids) => ids.join(""));
  }

  it("pages waiting jobs in their order, and finished ones newest first", async () => {
    const { mails, queue, work, addMany } = await bullmqBed();
    await queue.add("low", {}, { priority: 5 });
    const oldestWaitingAt = (await mails.status())?.oldestWaitingAt;
    moveDate(5_000);
    await addMany(3);
    await queue.add("first", {}, { lifo: true });
    expect(await pages(mails, "waiting", 2)).toEqual(["52", "34", "1"]);
    expect((await mails.status())?.oldestWaitingAt).toBe(oldestWaitingAt ?? 0);
    const worker = await work(async () => moveDate(1_000), { autorun: false });
    void worker.run();
    await emitted(worker, "completed", 5);
    expect(await pages(mails, "completed", 3)).toEqual(["143", "25"]);
  });

  it("ends a page after 2 MiB", async () => {
    const { mails, queue } = await bullmqBed();
    for (let at = 0; at < 4; at++) await queue.add("large", "x".repeat(800_000));
    expect(await pages(mails, "waiting", 100)).toEqual(["123", "4"]);
  });

  it("refuses a group, an unknown state, and the cursor of another state", async () => {
    const { mails } = await bullmqBed();
    for (const [state, options, message] of [
      ["waiting", { group: "a" }, /has no groups/],
      ["wait", {}, /state/],
      ["failed", { after: "ready/a" }, /after must be/],
    ] as const) {
      const listing = mails.list(state as "failed", options);
      await expect(listing).rejects.toMatchObject(refused("INVALID_REQUEST", message));
    }
  });
});

describe("the actions", () => {
  it("change one job, with BullMQ's events", async () => {
    const { mails, queue, work, addMany, closedLater } = await bullmqBed();
    const worker = await work(fail);
    await Promise.all([emitted(worker, "failed", 2), addMany(2)]);
    await worker.close();
    await queue.add("later", {}, { delay: hourMs });
    expect((await mails.status())?.lastFailedAt).toBe((await queue.getJob("2"))?.finishedOn);
    const events = closedLater(new QueueEvents("mails", { connection, lastEventId: "0-0" }));
    const heard: string[] = [];
    events.on("waiting", ({ jobId, prev }) => prev && heard.push(`${jobId} ${prev}`));
    events.on("removed", ({ jobId }) => heard.push(`${jobId} removed`));
    const paused = once(events, "paused");
    const results: boolean[] = [];
    for (const step of "retry 3,runNow 1,cancel 1,remove 9,retry 1,runNow 3,cancel 3,remove 2".split(
      ",",
    )) {
      const [call, id] = step.split(" ") as ["retry", string];
      results.push(await mails[call](id));
    }
    expect(results).toEqual([false, false, false, false, true, true, true, true]);
    await Promise.all([paused, mails.pause()]);
    expect(heard).toEqual(["1 failed", "3 delayed", "3 removed", "2 removed"]);
  });

  it("change a whole state, but not the jobs that return to it", async () => {
    const { mails, queue, work, addMany } = await bullmqBed();
    const worker = await work(fail, { concurrency: 50 });
    await Promise.all([emitted(worker, "failed", 300), addMany(300)]);
    const [, retried] = await Promise.all([emitted(worker, "failed", 300), mails.retryAll()]);
    await worker.close();
    await addMany(3, { delay: hourMs });
    expect([retried, await mails.runAllNow(), await mails.removeAll("failed")]).toEqual([
      300, 3, 300,
    ]);
    expect(await queue.getJobCounts()).toMatchObject({ waiting: 3, failed: 0, delayed: 0 });
  });

  it("report a bulk change that stops halfway as unknown", async () => {
    const { store, addMany } = await bullmqBed();
    await addMany(300);
    let removals = 0;
    const carry: typeof store.carry = (command) =>
      Buffer.from(command).includes("/ready/") && removals++ > 0
        ? Promise.reject(new EngineError("PERMISSION_DENIED", "no longer"))
        : store.carry(command);
    await using client = new StoreClient({ ...store, carry });
    const removeAll = () => inspectQueue(client, "mails").removeAll("waiting");
    const message = expect.stringContaining("stopped after 250 jobs");
    await expect(removeAll()).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN", message });
    await expect(removeAll()).rejects.toMatchObject(refused("PERMISSION_DENIED", /no longer/));
  });

  it("refuse to remove a running job, or the next run of a scheduler", async () => {
    const { mails, queue, work, addMany } = await bullmqBed();
    await Promise.all([emitted(await work(forever), "active"), addMany(1)]);
    const next = await queue.upsertJobScheduler("yearly", { pattern: "0 0 1 7 *" });
    const isLocked = refused("INVALID_REQUEST", /job "1" .*is locked by a worker/);
    await expect(mails.cancel("1")).rejects.toMatchObject(isLocked);
    await expect(mails.removeAll("active")).rejects.toMatchObject(isLocked);
    const isScheduled = refused("INVALID_REQUEST", /next run of job scheduler "yearly"/);
    await expect(mails.remove(next.id!)).rejects.toMatchObject(isScheduled);
    await addMany(1, { delay: hourMs });
    expect(await mails.removeAll("delayed")).toBe(1);
    await expect(mails.removeAll("delayed")).rejects.toMatchObject(isScheduled);
  });

  it("create no queue under a misspelled name", async () => {
    const { client, inspector, closedLater } = await bullmqBed();
    await closedLater(new Queue("male", { connection, prefix: "app" })).add("mail", {});
    const male = inspector("male");
    expect(await male.status()).toBeUndefined();
    expect(await male.list("waiting")).toEqual({ jobs: [], next: undefined });
    for (const call of ["retry", "runNow", "cancel", "remove"] as const)
      expect(await male[call]("1")).toBe(false);
    for (const call of ["pause", "resume", "retryAll", "runAllNow", "removeAll"] as const) {
      const isMissing = refused("KEY_NOT_FOUND", /no BullMQ queue "male"/);
      await expect(
        call === "removeAll" ? male.removeAll("failed") : male[call](),
      ).rejects.toMatchObject(isMissing);
    }
    expect((await client.range({ prefix: "_coordination/bullmq/male/" })).count).toBe(0);
  });
});
