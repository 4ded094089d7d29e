import { once } from "node:events";
import {
  FlowProducer,
  type Job,
  type Processor,
  Queue,
  QueueEvents,
  setDefaultBackendFactory,
  Worker,
  type WorkerOptions,
} from "bullmq";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { EngineError } from "../../base/errors.ts";
import { ClientSession, type EngineClient } from "../../client/index.ts";
import { EmbeddedEngine } from "../../index.ts";
import { bullmqBackend } from "./index.ts";

const connection = {};
const root = "_coordination/bullmq/mails/";
let engine: EmbeddedEngine;
let client: EngineClient;
let queue: Queue;
let opened: { close(force?: boolean): Promise<void> }[];

beforeEach(async () => {
  engine = await EmbeddedEngine.startInMemory();
  client = engine.client();
  opened = [];
  setDefaultBackendFactory(bullmqBackend(client));
  queue = closedLater(new Queue("mails", { connection }));
});

afterEach(async () => {
  vi.restoreAllMocks();
  await Promise.all(opened.map((one) => one.close(true)));
  await engine.close();
  setDefaultBackendFactory();
});

function closedLater<T extends { close(): Promise<void> }>(one: T): T {
  opened.push(one);
  return one;
}

/** Makes the objects created afterwards use a client of their own, as another process would. */
function inNewProcess(): EngineClient {
  const own = engine.client();
  setDefaultBackendFactory(bullmqBackend(own));
  return own;
}

function work(processor: Processor | null, options: Partial<WorkerOptions> = {}): Worker {
  return closedLater(new Worker("mails", processor, { connection, ...options }));
}

/** Resolves to the jobs of the next `count` events of the workers. */
function collect(workers: Worker[], event: "completed" | "failed", count: number): Promise<Job[]> {
  const jobs: Job[] = [];
  return new Promise((resolve, reject) => {
    for (const worker of workers) {
      worker.on("error", reject);
      worker.on(event, (job: Job | undefined) => {
        if (jobs.push(job as Job) === count) resolve(jobs);
      });
    }
  });
}

function numbered(count: number): { name: string; data: number }[] {
  return Array.from({ length: count }, (_, data) => ({ name: "mail", data }));
}

async function keys(prefix = ""): Promise<string[]> {
  const { entries } = await client.range({ prefix: root + prefix });
  return entries.map(({ key }) => new TextDecoder().decode(key).slice(root.length));
}

describe("a worker whose lease ends", () => {
  async function stall(options: Partial<WorkerOptions>): Promise<{ job: Job; heir: Worker }> {
    await queue.add("mail", {});
    const job = await work(null).getNextJob("first");
    const { entries } = await client.range({ prefix: `${root}live/worker/` });
    inNewProcess();
    const heir = work(async () => "sent", options);
    await once(heir, "drained");
    await engine.client().execute({ kind: "leaseRevoke", id: entries[0]?.lease ?? 0 });
    return { job, heir };
  }

  it("loses its job long before the lock expires, and cannot finish it", async () => {
    const { job, heir } = await stall({});
    const [again] = await collect([heir], "completed", 1);
    expect(again).toMatchObject({ id: job.id, stalledCounter: 1, attemptsStarted: 2 });
    await expect(job.moveToCompleted("late", "first")).rejects.toMatchObject({ code: -2 });
    expect((await queue.getJob("1"))?.returnvalue).toBe("sent");
  });

  it("makes its job fail beyond maxStalledCount", async () => {
    const { heir } = await stall({ maxStalledCount: 0 });
    const [failed] = await collect([heir], "failed", 1);
    expect(failed?.failedReason).toBe("job stalled more than allowable limit");
  });
});

describe("several processes", () => {
  it("give their jobs distinct ids and run each job once", async () => {
    const runs: unknown[] = [];
    const parts = [0, 1, 2].map(() => {
      inNewProcess();
      const worker = work(async ({ id }) => void runs.push(id), { concurrency: 4 });
      return { worker, producer: closedLater(new Queue("mails", { connection })) };
    });
    const workers = parts.map(({ worker }) => worker);
    const done = collect(workers, "completed", 90);
    const ids: unknown[] = [];
    await Promise.all(
      parts.map(async ({ producer }) => {
        for (const { name, data } of numbered(30)) ids.push((await producer.add(name, data)).id);
      }),
    );
    await done;
    expect(new Set(ids).size).toBe(90);
    expect(runs.sort()).toEqual(ids.sort());
  });

  it("stay within the global concurrency", async () => {
    await queue.setGlobalConcurrency(2);
    await queue.addBulk(numbered(30));
    const active: number[] = [];
    const workers = [0, 1, 2].map(() => {
      inNewProcess();
      return work(async () => void active.push(await queue.getActiveCount()), { concurrency: 4 });
    });
    await collect(workers, "completed", 30);
    expect(Math.max(...active)).toBeLessThanOrEqual(2);
  });

  it("claim a job that another process has put before those they know of", async () => {
    await queue.addBulk(numbered(5));
    const worker = work(null);
    const first = await worker.getNextJob("token");
    inNewProcess();
    await closedLater(new Queue("mails", { connection })).add("urgent", {}, { lifo: true });
    const [next] = (await first.moveToCompleted(null, "token")) as [{ name: string }];
    expect(next.name).toBe("urgent");
  });
});

it("finishes a job and claims the next in one transaction, almost without reads", async () => {
  await queue.addBulk(numbered(100));
  const own = inNewProcess();
  const worker = work(async () => undefined, { autorun: false });
  await worker.waitUntilReady();
  const before = (await client.range("x")).revision;
  const range = vi.spyOn(own, "range");
  void worker.run();
  await collect([worker], "completed", 100);
  expect(range.mock.calls.length).toBeLessThan(30);
  expect((await client.range("x")).revision - before).toBe(101);
});

it("does not ask the store while a worker is idle", async () => {
  const worker = work(null, { drainDelay: 0.001 });
  await worker.waitUntilReady();
  for (const _ of [1, 2]) await worker.getNextJob("token");
  const range = vi.spyOn(client, "range");
  for (const _ of [1, 2, 3]) expect(await worker.getNextJob("token")).toBeUndefined();
  expect(range).not.toHaveBeenCalled();
});

it("runs a flow, and leaves no keys after obliterate", async () => {
  const children = numbered(40).map((child) => ({ ...child, queueName: "mails" }));
  await closedLater(new FlowProducer({ connection })).add({
    name: "sum",
    queueName: "mails",
    children,
  });
  const worker = work(async (job) => {
    await job.log("started");
    if (job.name === "mail") return job.data;
    return Object.values<number>(await job.getChildrenValues()).reduce((a, b) => a + b);
  });
  expect((await collect([worker], "completed", 41)).at(-1)?.returnvalue).toBe(780);
  await worker.close();
  await queue.obliterate();
  expect(await keys()).toEqual([]);
});

it("keeps only as many finished jobs as asked, also at a high rate", async () => {
  await queue.addBulk(numbered(200));
  const worker = work(async () => undefined, { concurrency: 16, removeOnComplete: { count: 3 } });
  await collect([worker], "completed", 200);
  await worker.close();
  expect(await keys("data/")).toHaveLength(3);
});

it("fails a job whose error is larger than a value may be", async () => {
  await queue.add("mail", {});
  await collect([work(() => Promise.reject(new Error("x".repeat(1_100_000))))], "failed", 1);
  const job = await queue.getJob("1");
  expect([job?.failedReason.length, job?.stacktrace?.[0]?.length]).toEqual([16_384, 16_384]);
});

it("completes a job whose first completion has an unknown outcome", async () => {
  await queue.add("mail", {});
  const lost = new EngineError("OUTCOME_UNKNOWN", "no response");
  const process = async () => {
    vi.spyOn(ClientSession.prototype, "write").mockRejectedValueOnce(lost);
  };
  const worker = work(process, { runRetryDelay: 1 });
  expect(await once(worker, "error")).toEqual([lost]);
  await collect([worker], "completed", 1);
  expect(await queue.getJob("1")).toMatchObject({ attemptsStarted: 1, stacktrace: [] });
});

describe("events", () => {
  it("resume after lastEventId", async () => {
    await queue.addBulk(numbered(2));
    const listen = (lastEventId: string) =>
      once(closedLater(new QueueEvents("mails", { connection, lastEventId })), "waiting");
    const [first, id] = await listen("0");
    const [second] = await listen(id);
    expect([first.jobId, second.jobId]).toEqual(["1", "2"]);
  });

  it("are trimmed to about maxLen", async () => {
    const small = closedLater(
      new Queue("mails", { connection, streams: { events: { maxLen: 10 } } }),
    );
    await small.getVersion();
    for (const { name, data } of numbered(200)) await small.add(name, data);
    expect((await keys("events/")).length).toBeLessThan(70);
  });

  it.each([
    { maxLen: 1_000, jobs: 560, resultChars: 1 },
    { maxLen: 1_000, jobs: 560, resultChars: 5_000 },
    { maxLen: 10, jobs: 60, resultChars: 5_000 },
  ])(
    "stay near a maxLen of $maxLen after addBulk, with results of $resultChars characters",
    async ({ maxLen, jobs, resultChars }) => {
      const streams = { events: { maxLen } };
      await closedLater(new Queue("mails", { connection, streams })).addBulk(numbered(jobs));
      const counts: number[] = [];
      const worker = work(
        async ({ data }) => {
          if (data >= jobs - 20)
            counts.push(
              (await client.range({ prefix: `${root}events/` }, { countOnly: true })).count,
            );
          return "r".repeat(resultChars);
        },
        { removeOnComplete: { count: 10 } },
      );
      await collect([worker], "completed", jobs);
      // A job adds two keys, and at least every eighth job trims.
      expect(Math.max(...counts)).toBeLessThan(maxLen + 32);
      expect(Math.min(...counts)).toBeGreaterThanOrEqual(maxLen);
    },
  );
});

it("answers the calls of Bull Board", async () => {
  await queue.addBulk(numbered(3));
  await queue.upsertJobScheduler("nightly", { pattern: "0 3 * * *" });
  await queue.addJobLog("2", "a line");
  await work(null, { name: "one" }).waitUntilReady();
  // Bull Board takes a backend without these for one that has no server statistics.
  for (const name of ["client", "connection"]) expect(queue.getBackend()).not.toHaveProperty(name);
  expect(await queue.getJobCounts()).toMatchObject({ waiting: 3, delayed: 1, failed: 0 });
  expect((await queue.getJobs(["waiting"], 0, 1)).map(({ id }) => id)).toEqual(["3", "2"]);
  expect(await queue.getJobLogs("2")).toEqual({ logs: ["a line"], count: 1 });
  expect(await queue.getWorkers()).toMatchObject([
    { rawname: "bull:bWFpbHM=:w:one", addr: expect.stringContaining(`:${process.pid}`) },
  ]);
  expect(await queue.getJobSchedulers(0, -1)).toMatchObject([{ key: "nightly" }]);
  expect(await queue.getMetrics("completed")).toMatchObject({ data: [], count: 0 });
  expect(await queue.isPaused()).toBe(false);
  expect(await queue.clean(0, Number.MAX_SAFE_INTEGER, "waiting")).toHaveLength(3);
});

it("says what it does not support", async () => {
  const job = await queue.add("mail", {});
  const refusal = { code: "UNIMPLEMENTED", message: expect.stringContaining("does not support") };
  await expect(job.addJob({} as never)).rejects.toMatchObject(refusal);
  await expect(queue.getJobCounts("stuck" as never)).rejects.toMatchObject(refusal);
});

describe("bad input", () => {
  it("is refused by bullmqBackend", () => {
    expect(() => bullmqBackend({} as never)).toThrow("client");
    expect(() => bullmqBackend(client, { ttlMs: 0 })).toThrow("ttlMs");
  });

  it.each([
    [
      "a delay that is not a number",
      {},
      { delay: "soon" as never },
      "delay must be a finite number",
    ],
    ["an id that is not valid Unicode", {}, { jobId: "\ud800" }, "unpaired surrogate"],
    ["a payload that is too large", "x".repeat(1_100_000), {}, "1048576"],
  ])("fails only the job with %s", async (_, data, options, message) => {
    const before = queue.add("good", {});
    const bad = queue.add("bad", data, options);
    const after = queue.add("good", {});
    await expect(bad).rejects.toThrow(message);
    expect([(await before).id, (await after).id]).toEqual(["1", "2"]);
    expect([...(await keys("data/")), ...(await keys("job/"))]).toHaveLength(4);
  });

  it("adds nothing of a flow with one job that is too large", async () => {
    const children = ["small", "x".repeat(1_100_000)].map((data) => ({
      name: "mail",
      data,
      queueName: "mails",
    }));
    const flows = closedLater(new FlowProducer({ connection }));
    await expect(flows.add({ name: "all", queueName: "mails", children })).rejects.toThrow(
      "1048576",
    );
    expect(await keys("job/")).toEqual([]);
  });
});
