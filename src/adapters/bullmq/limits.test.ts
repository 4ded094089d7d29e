// @group processes
import { once } from "node:events";
import {
  FlowProducer,
  type Job,
  type Processor,
  Queue,
  QueueEvents,
  Worker,
  type WorkerOptions,
} from "bullmq";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { fillStore, testEngine, untilFull } from "../../../test/jobs/engine-bed.ts";
import { EngineError } from "../../base/errors.ts";
import type { EngineClient } from "../../client/index.ts";
import { LeaseShare } from "../../jobs/core/lease-share.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { bullmqBackend, inspectQueue } from "./index.ts";
import { batcherOf } from "./store/batcher.ts";

const connection = {};
const root = "_coordination/bullmq/mails/";
const small = { storeBytesMax: 4_000_000 };
const times = <T>(count: number, make: (at: number) => T) =>
  Array.from({ length: count }, (_, at) => make(at));

/** An application with the queue "mails", which records the errors of its workers and listeners. */
function application(client: Parameters<typeof bullmqBackend>[0]) {
  const backend = bullmqBackend(client);
  const errors: Error[] = [];
  const opened = <T extends Queue | Worker | QueueEvents | FlowProducer>(one: T): T => {
    (one as Queue).on("error", (error) => errors.push(error));
    onTestFinished(() => (one as Worker).close(true));
    return one;
  };
  return {
    errors,
    queue: opened(new Queue("mails", { connection }, backend as never)),
    flows: opened(new FlowProducer({ connection }, backend as never)),
    listen: () => opened(new QueueEvents("mails", { connection }, backend as never)),
    work: (processor: Processor | null, options: Partial<WorkerOptions> = {}) =>
      opened(new Worker("mails", processor, { connection, ...options }, backend as never)),
  };
}

async function started(settings?: Parameters<typeof testEngine>[0]) {
  const bed = await testEngine(settings);
  return { ...bed, ...application(bed.client) };
}

describe("a processor", () => {
  it.each(["at the commit", "afterwards"])("gets its data if that is read %s", async (when) => {
    const { client, queue, work } = await started();
    const payloads = times(8, (at) => String(at).repeat(400_000));
    for (const data of payloads) await queue.add("a", data, { removeOnComplete: true });
    const query = client.query.bind(client);
    const owner = (client as unknown as { leaseOwner: typeof client }).leaseOwner;
    vi.spyOn(owner, "query").mockImplementation((...args) => {
      const error = new EngineError("CLUSTER_UNAVAILABLE", "no leader");
      return when === "afterwards" ? Promise.reject(error) : query(...args);
    });
    const worker = work(null);
    const jobs = await Promise.all(payloads.map((_, at) => worker.getNextJob(`token ${at}`)));
    expect(jobs.map((job, at) => job.data === payloads[at])).not.toContain(false);
  });

  it("is not called for a job whose data was deleted", async () => {
    const { client, queue, work } = await started();
    const { id } = await queue.add("a", { to: "ann" });
    await client.delete(`${root}data/${id}`);
    await expect(queue.getJob(id!)).rejects.toThrow(/data of job 1 is missing/);
    const processor = vi.fn();
    work(processor);
    await expect.poll(() => queue.getFailedCount()).toBe(1);
    expect(processor).not.toHaveBeenCalled();
  });

  it("does not run again if its result can never be stored", async () => {
    const { queue, work } = await started();
    const { id } = await queue.add("a", {}, { attempts: 3 });
    work(async () => "r".repeat(2_000_000));
    await expect.poll(() => queue.getJobState(id!)).toBe("failed");
    const { attemptsStarted, failedReason } = (await queue.getJob(id!))!;
    expect([attemptsStarted, failedReason]).toEqual([1, expect.stringMatching(/cannot be stored/)]);
  });
});

describe("a lock that a blocked worker has not extended", () => {
  /** Claims a job, and then moves the wall clock past the end of its lock. */
  async function overdue(options: Partial<WorkerOptions> = {}) {
    const app = await started();
    await app.queue.add("a", {});
    const worker = app.work(null, options);
    const job = await worker.getNextJob("token");
    const spy = vi.spyOn(nodeClock, "wallMs").mockImplementation(() => Date.now() + 40_000);
    onTestFinished(() => spy.mockRestore());
    return { ...app, worker, job };
  }

  it("lasts while the worker does", async () => {
    const { queue, job } = await overdue();
    expect(await queue.remove(job.id!)).toBe(0);
    await job.moveToCompleted("done", "token", false);
  });

  it("ends with the worker", async () => {
    const { queue, worker, job } = await overdue();
    await worker.close(true);
    expect(await queue.remove(job.id!)).toBe(1);
  });

  it.each([{ lockDuration: 20_000 }, { skipLockRenewal: true }])(
    "expires with %j",
    async (options) => {
      const { job } = await overdue(options);
      await expect(job.moveToCompleted("done", "token", false)).rejects.toThrow(/Missing lock/);
    },
  );

  it.each([0, 1])(
    "expires once the worker has run for lockDuration without extending it, after %i faults",
    async (faults) => {
      const setTimer = nodeClock.setTimer;
      const faster = vi.spyOn(nodeClock, "setTimer").mockImplementation((ms, callback) => {
        return setTimer(
          ms === 5_000 && new Error().stack?.includes("held-jobs") ? 1 : ms,
          callback,
        );
      });
      onTestFinished(() => faster.mockRestore());
      const { client, queue, job } = await overdue();
      if (faults > 0) {
        const outage = new EngineError("CLUSTER_UNAVAILABLE", "no leader");
        const move = vi.spyOn(batcherOf(client), "move").mockRejectedValueOnce(outage);
        await expect.poll(() => move).toHaveBeenCalled();
      }
      await expect.poll(() => queue.remove(job.id!)).toBe(1);
    },
  );

  it("has a lease of twice lockDuration if the engine cannot renew it on standby", async () => {
    const { client } = await testEngine();
    client.standby = undefined;
    await application(client).work(null, { lockDuration: 45_000 }).waitUntilReady();
    const [worker] = (await client.range({ prefix: `${root}live/worker/` })).entries;
    expect(await client.leaseTimeToLive(worker!.lease)).toMatchObject({ ttlMs: 90_000 });
  });
});

describe("a full store", () => {
  it("completes a job once, and says that its result was not stored", async () => {
    const { client, queue, work, errors } = await started(small);
    const { id } = await queue.add("a", {}, { attempts: 3 });
    await fillStore(client);
    work(async (job) => job.updateProgress(50).then(() => "r".repeat(50_000)));
    await expect.poll(() => errors).toMatchObject([{ code: "DISK_FULL" }]);
    expect(await queue.getJobState(id!)).toBe("completed");
    expect(await queue.getJob(id!)).toMatchObject({
      attemptsStarted: 1,
      progress: 50,
      returnvalue: null,
      failedReason: expect.stringMatching(/was not stored/),
    });
  });

  it("lets jobs fail, retry and be removed", async () => {
    const { client, queue, work, errors } = await started(small);
    const options = [{ attempts: 2 }, { attempts: 2, backoff: 1 }, { attempts: 1 }];
    await queue.addBulk(options.map((opts) => ({ name: "a", data: {}, opts })));
    await fillStore(client);
    work(async ({ attemptsMade }) => attemptsMade || Promise.reject(new Error("e".repeat(5_000))));
    await expect.poll(() => queue.getJobCounts()).toMatchObject({ completed: 2, failed: 1 });
    const [failed] = await queue.getFailed();
    expect([failed!.failedReason.length, errors]).toEqual([100, []]);
    expect(await queue.clean(0, 0, "completed")).toHaveLength(2);
  });

  it("runs a scheduler's jobs, without keeping them until one has made room", async () => {
    const { client, queue, work, errors } = await started(small);
    await queue.upsertJobScheduler(
      "clean-up",
      { every: 10, limit: 8 },
      { data: "d".repeat(9_000) },
    );
    await fillStore(client);
    const kept: number[] = [];
    const worker = work(async ({ data }) => {
      expect(data).toHaveLength(9_000);
      kept.push(await queue.getJobCountByTypes("completed", "failed"));
      if (kept.length < 5) return;
      await client.deleteRange({ prefix: "filler/" });
      await expect.poll(() => client.put("probe", "p".repeat(100_000))).toBeDefined();
    });
    worker.on("failed", (_, error) => errors.push(error));
    await expect.poll(() => queue.getCompletedCount()).toBe(4);
    expect([kept, errors]).toEqual([[0, 0, 0, 0, 0, 1, 2, 3], []]);
  });

  it("keeps failed jobs, also those of a scheduler", async () => {
    const { client, queue, work } = await started(small);
    await queue.add("a", {});
    await queue.upsertJobScheduler("report", { every: 10, limit: 3 });
    await fillStore(client);
    work(() => Promise.reject(new Error("the bank is down")));
    await expect.poll(() => queue.getFailedCount()).toBe(4);
  });

  it("is announced once, and names the queue and removeOnComplete", async () => {
    const { queue, work, warnings } = await started({ storeBytesMax: 8_000_000 });
    work(async () => undefined);
    const add = () => queue.add("a", "d".repeat(100_000));
    for (let at = 0; at < 30; at++) await add();
    await expect.poll(() => warnings).toEqual([expect.stringMatching(/set removeOnComplete/)]);
    await untilFull(add);
    await expect(add()).rejects.toThrow(/bullmq\/mails\/" \(\d+ KiB\).*set removeOnComplete/);
    expect(warnings).toHaveLength(1);
  });

  it("is not kept full by the events of jobs that are gone", async () => {
    const { client, queue, work, warnings } = await started(small);
    work(async () => "r".repeat(100_000));
    await untilFull(async () => {
      await queue.add("a", {}, { removeOnComplete: true });
      await expect.poll(() => queue.getJobCountByTypes("wait", "active"), { interval: 1 }).toBe(0);
      await client.put("probe", "p".repeat(1_000)).then(() => client.delete("probe"));
    });
    await queue.add("a", {}).catch(() => undefined);
    const events = () => client.range({ prefix: `${root}events/` }, { countOnly: true });
    await expect.poll(async () => (await events()).count).toBeLessThan(20);
    expect(warnings).toEqual([]);
  });
});

it("lets a listener outlast a refused registration", async () => {
  const { queue, listen } = await started();
  const refusal = new EngineError("PERMISSION_DENIED", "the role was being replaced");
  const spy = vi.spyOn(LeaseShare, "take").mockRejectedValueOnce(refusal);
  onTestFinished(() => spy.mockRestore());
  const events = listen();
  expect(await once(events, "error")).toEqual([refusal]);
  await Promise.all([once(events, "added"), queue.add("a", {})]);
});

describe.each([
  { prefix: "bull", childPrefix: "bull", leaves: 1 },
  { prefix: "shop", childPrefix: "shop:eu:1", leaves: 1 },
  { prefix: "shop:eu", childPrefix: "other", leaves: 40 },
])("ids with colons, under $prefix and $childPrefix", ({ prefix, childPrefix, leaves }) => {
  /** A scheduler's job with two children, of which one has `leaves` children itself. */
  async function family() {
    const app = await started({ txnOperationsMax: 100 });
    const open = (name: string, prefix: string) => {
      const queue = new Queue(name, { connection, prefix }, bullmqBackend(app.client) as never);
      onTestFinished(() => queue.close());
      return queue;
    };
    const [runs, parts] = [open("runs", prefix), open("parts", childPrefix)];
    const top = await runs.upsertJobScheduler("eu:nightly", { every: 86_400_000 });
    await runs.removeJobScheduler("eu:nightly");
    const add = ({ id, queueQualifiedName: queue }: Job, jobId: string) =>
      parts.add("part", jobId, { jobId, parent: { id: id!, queue } });
    const middle = await add(top, "a:b:c");
    await add(top, "plain");
    await Promise.all(times(leaves, (at) => add(middle, `leaf::${at}`)));
    return { ...app, runs, parts, middle, id: top.id! };
  }

  it("are found from their parent", async () => {
    const { client, runs, flows, id } = await family();
    const ids = ["a:b:c", "plain"];
    const { jobs } = await runs.getDependencies(id, "pending", 0, -1);
    expect(jobs.map((job) => job.id)).toEqual(ids);
    const { children } = await flows.getFlow({ id, queueName: "runs", prefix });
    expect(children!.map(({ job }) => job.id)).toEqual(ids);
    const { steps } = (await inspectQueue(client, `${prefix}:runs`).inspect(id))!;
    expect(steps).toMatchObject([{ children: { jobs: ids.map((id) => ({ id })) } }]);
  });

  it("are removed with their parent", async () => {
    const { runs, parts, id } = await family();
    expect([await runs.remove(id), await runs.count(), await parts.count()]).toEqual([1, 0, 0]);
  });

  it("can leave their parent once", async () => {
    const { parts, middle } = await family();
    const copy = (await parts.getJob(middle.id!))!;
    expect(await middle.removeChildDependency()).toBe(true);
    expect(await copy.removeChildDependency()).toBe(false);
  });
});

describe("a family that is too large for one transaction", () => {
  async function family() {
    const app = await started({ txnOperationsMax: 100 });
    const node = (jobId: string) => ({ name: "a", queueName: "mails", opts: { jobId } });
    const middle = { ...node("middle"), children: [node("first")] };
    await app.flows.add({ ...node("top"), children: [middle] });
    for (const id of ["top", "middle"]) {
      const opts = { parent: { id, queue: "bull:mails" } };
      await app.queue.addBulk(times(40, () => ({ name: "a", data: {}, opts })));
    }
    return { ...app, top: (await app.queue.getJob("top"))! };
  }

  it("is removed whole, and no parent is released on the way", async () => {
    const { client, top } = await family();
    const { revision } = await client.put("before", "");
    await top.remove();
    await client.put(`${root}ready/end`, "");
    const readied = client.watch(
      { prefix: `${root}ready/` },
      { fromRevision: revision, only: "put" },
    );
    for await (const { events } of readied) {
      expect(events).toMatchObject([
        { record: { key: new TextEncoder().encode(`${root}ready/end`) } },
      ]);
      break;
    }
    const { entries } = await client.range(
      { start: `${root}d`, end: `${root}l` },
      { keysOnly: true },
    );
    const keys = entries.map(({ key }) => Buffer.from(key).toString());
    expect(keys.filter((key) => !key.includes("/events/"))).toEqual([]);
  });

  it("stays whole while one of its jobs is running", async () => {
    const { queue, top, work } = await family();
    const worker = work(null);
    await queue.remove("first");
    for (let at = 0; at < 79; at++) {
      const job = await worker.getNextJob("token");
      if (at < 78) await job.moveToDelayed(Date.now() + 60_000, "token");
    }
    await expect(top.remove()).rejects.toThrow(/locked/);
    expect(await queue.getJobCounts()).toMatchObject({ delayed: 78, active: 1, waiting: 1 });
  });

  it("can lose its unprocessed children, which releases the parent", async () => {
    const { queue, top } = await family();
    await top.removeUnprocessedChildren();
    const left = (await queue.getJobs()).map(({ id, deferredFailure }) => [id, deferredFailure]);
    expect(left).toEqual([["top", undefined]]);
    expect(await top.getState()).toBe("waiting");
  });
});

describe("more keys than one command may delete", () => {
  /** Writes the keys directly, because 100,001 calls of `job.log` would take a minute. */
  async function crowd(client: EngineClient, prefix: string) {
    for (let from = 0; from <= 100_000; from += 10_000) {
      const keys = times(Math.min(10_000, 100_001 - from), (at) => `${prefix}${from + at}`);
      const puts = keys.map((key) => ({ kind: "put", key, value: "" }) as const);
      await client
        .txn()
        .then(...puts)
        .commit();
    }
    return async () => (await client.range({ prefix }, { countOnly: true })).count;
  }

  it("go with a job that completes, which runs once and keeps its result", async () => {
    const { client, queue, work, errors } = await started();
    const job = await queue.add("a", {}, { removeOnComplete: true });
    await job.log("first");
    const [line] = (await client.range({ prefix: `${root}extra/` })).entries;
    const count = await crowd(client, Buffer.from(line!.key).toString());
    const processor = vi.fn(async () => "r".repeat(1_000));
    const worker = work(processor);
    const [, result] = await once(worker, "completed");
    expect([result.length, processor.mock.calls.length, errors]).toEqual([1_000, 1, []]);
    expect([await queue.getJob(job.id!), await count()]).toEqual([undefined, 0]);
  });

  it("go with an obliterated queue", async () => {
    const { client, queue } = await started();
    const count = await crowd(client, `${root}dedup/`);
    await queue.obliterate();
    expect([await count(), await queue.isPaused()]).toEqual([0, false]);
  });
});

describe("a backend that is given a promise of a client", () => {
  it("makes calls wait for the client", async () => {
    const { client } = await testEngine();
    let provide!: (client: EngineClient) => void;
    const promised = new Promise<EngineClient>((resolve) => {
      provide = resolve;
    });
    const { queue, work, listen, errors } = application(promised);
    const events = listen();
    work(async ({ data }) => data * 2);
    const [adding, counting] = [queue.add("a", 21), queue.getFailedCount()];
    provide(client);
    expect(await (await adding).waitUntilFinished(events)).toBe(42);
    expect([await counting, errors]).toEqual([0, []]);
  });

  it.each([
    [() => Promise.reject(new Error("locked")), /locked/],
    [() => Promise.resolve({}), /client must be a client from engine.client\(\)/],
  ])("rejects calls if there is no client", async (promised, message) => {
    const { queue } = application(promised() as never);
    await expect(queue.add("a", {})).rejects.toThrow(message);
    await expect(queue.getWaitingCount()).rejects.toThrow(message);
  });
});

it("lets a closing engine finish running jobs and hand back slow ones, before the worker closes", async () => {
  const { engine, client, queue, work, listen, errors } = await started({ closeTimeoutMs: 2_000 });
  await queue.addBulk(["quick", "slow", "later"].map((name) => ({ name, data: {} })));
  const events = listen();
  await events.waitUntilReady();
  const seen: string[] = [];
  for (const name of ["completed", "waiting"] as const)
    events.on(name, ({ jobId }: { jobId: string }) => seen.push(`${name} ${jobId}`));
  const ran: string[] = [];
  let closing: Promise<void> | undefined;
  const worker = work(
    async ({ name }) => {
      ran.push(name);
      if (name === "slow") {
        closing = engine.close();
        await closing;
      }
      while (closing === undefined) await client.get("waits for the other job");
      await client.put("written", name);
    },
    { concurrency: 2 },
  );
  await expect.poll(() => closing !== undefined).toBe(true);
  await closing;
  expect([ran, seen, errors]).toEqual([["quick", "slow"], ["completed 1", "waiting 2"], []]);
  await Promise.all([worker.close(true), events.close()]);
});

it("lists schedulers that are due together by the bytes of their ids", async () => {
  const { queue } = await started();
  const ids = ["s1", "s:2", "sé"];
  const yearly = { pattern: "0 0 1 1 *", startDate: "2100-06-01" };
  for (const id of ids) await queue.upsertJobScheduler(id, yearly);
  expect((await queue.getJobSchedulers(0, -1, true)).map(({ key }) => key)).toEqual(ids);
});

it("keeps the priority of jobs that are promoted or retried in bulk", async () => {
  const { queue, work } = await started();
  const job = await queue.add("a", {}, { priority: 2, delay: 60_000 });
  await queue.promoteJobs();
  expect(await job.getState()).toBe("prioritized");
  await (await work(null).getNextJob("token")).moveToCompleted("done", "token", false);
  await queue.retryJobs({ state: "completed" });
  expect(await job.getState()).toBe("prioritized");
});

it("sorts the jobs at the front of a priority by id", async () => {
  const { queue } = await started();
  await queue.add("a", {}, { priority: 2 });
  for (const jobId of ["a-", "b", "a"])
    await (await queue.add("a", {}, { jobId })).changePriority({ priority: 2, lifo: true });
  expect(await queue.getRanges(["prioritized"], 0, -1, true)).toEqual(["a", "a-", "b", "1"]);
});

it("keeps the order of the parents that a drain releases", async () => {
  const { client, queue, flows } = await started();
  const children = [{ name: "a", queueName: "parts" }];
  for (const jobId of ["a", "b"])
    await flows.add({ name: "a", queueName: "mails", opts: { jobId }, children });
  const parts = new Queue("parts", { connection }, bullmqBackend(client) as never);
  await parts.drain().finally(() => parts.close());
  expect(await queue.getRanges(["waiting"], 0, -1, true)).toEqual(["a", "b"]);
});

it("takes numbers as text", async () => {
  const { queue, work, errors } = await started();
  const text = (number: number) => String(number) as never;
  const delayed = await queue.add("a", {}, { delay: text(60_000), timestamp: text(Date.now()) });
  expect(await queue.getJob(delayed.id!)).toMatchObject({ delay: 60_000 });
  await delayed.changeDelay(text(90_000));
  await delayed.changePriority({ priority: text(3) });
  await queue.rateLimit(text(1));
  const scheduled = await queue.upsertJobScheduler("s", { every: text(50), limit: text(2) });
  const opts = { attempts: text(2), backoff: { type: "fixed", delay: text(1) } };
  const keep = {
    removeOnComplete: { count: text(1) },
    deduplication: { id: "d", ttl: text(60_000) },
  };
  await queue.add("retried", {}, { ...opts, ...keep });
  const done: string[] = [];
  work(
    async (job) => {
      if (job.name === "retried" && job.attemptsMade === 0) throw new Error("again");
      done.push(job.name);
    },
    { lockDuration: text(5_000) },
  );
  await expect.poll(() => [...done].sort()).toEqual(["retried", scheduled.name, scheduled.name]);
  expect(await queue.getJobs(["delayed"], text(0), text(-1))).toMatchObject([{ id: delayed.id }]);
  expect(errors).toEqual([]);
});
