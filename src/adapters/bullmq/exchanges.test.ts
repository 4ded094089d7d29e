import { Queue, setDefaultBackendFactory, Worker, type WorkerOptions } from "bullmq";
import { expect, it, onTestFinished, vi } from "vitest";
import { EngineError } from "../../base/errors.ts";
import { ClientSession } from "../../client/index.ts";
import { EmbeddedEngine } from "../../index.ts";
import { bullmqBackend } from "./index.ts";

const connection = {};

async function startQueue() {
  const engine = await EmbeddedEngine.startInMemory();
  const opened: { close(force?: boolean): Promise<void> }[] = [];
  onTestFinished(async () => {
    await Promise.all(opened.map((one) => one.close(true)));
    await engine.close();
    setDefaultBackendFactory();
    vi.restoreAllMocks();
  });
  setDefaultBackendFactory(bullmqBackend(engine.client()));
  const queue = new Queue("mails", { connection });
  opened.push(queue);
  /** Like a process, each worker has a cache of its own. */
  function startWorker(
    process: ConstructorParameters<typeof Worker>[1],
    options?: Partial<WorkerOptions>,
  ) {
    setDefaultBackendFactory(bullmqBackend(engine.client()));
    const worker = new Worker("mails", process, { connection, ...options });
    opened.push(worker);
    return worker;
  }
  return { client: engine.client(), queue, startWorker };
}

/** Counts the writes of all sessions that had no effect, because a condition failed. */
function countConflicts(): () => number {
  let conflicts = 0;
  const { write } = ClientSession.prototype;
  vi.spyOn(ClientSession.prototype, "write").mockImplementation(function (
    this: ClientSession,
    command,
    finish,
    options,
  ) {
    const count = (outcome: Parameters<typeof finish>[0]) => {
      conflicts += Number(!outcome.succeeded);
      return finish(outcome);
    };
    return write.call(this, command, count, options);
  });
  return () => conflicts;
}

it("lets several workers claim in strict order and trim, without a conflict", async () => {
  const { client, queue, startWorker } = await startQueue();
  const ids = Array.from({ length: 200 }, (_, at) => `é "%${at}/\0`);
  const workers = [1, 2, 3].map(() =>
    startWorker(async () => 1, { concurrency: 4, removeOnComplete: { count: 20 } }),
  );
  await Promise.all(workers.map((worker) => worker.waitUntilReady()));
  const claims = client.watch({ prefix: "_coordination/bullmq/mails/active/" }, { only: "put" });
  let completed = 0;
  const done = new Promise((resolve) => {
    for (const worker of workers)
      worker.on("completed", () => ++completed === ids.length && resolve(0));
  });
  await queue.addBulk(ids.map((jobId) => ({ name: "mail", data: {}, opts: { jobId } })));
  const conflicts = countConflicts();
  await done;
  const claimed: string[] = [];
  for await (const { events } of claims) {
    for (const event of events)
      if (event.kind === "put") claimed.push(Buffer.from(event.record.value).toString());
    if (claimed.length >= ids.length) break;
  }
  expect(claimed).toEqual(ids);
  expect(conflicts()).toBe(0);
  const { count } = await client.range(
    { prefix: "_coordination/bullmq/mails/data/" },
    { countOnly: true },
  );
  expect([count, await queue.getCompletedCount()]).toEqual([20, 20]);
});

it("stores the same record whether an exchange or a transaction claims the job", async () => {
  const { client, queue, startWorker } = await startQueue();
  await queue.addBulk(
    ["a", "b", "c"].map((jobId) => ({ name: "é\ud800", data: {}, opts: { jobId } })),
  );
  const plain = startWorker(null, { name: "wörker" });
  const limited = startWorker(null, { name: "wörker", limiter: { max: 9, duration: 9 } });
  for (const worker of [plain, plain, limited]) await worker.getNextJob("tøken", { block: false });
  const shapeOf = async (id: string) => {
    const { position, processedOn, lock, opts, ...rest } = JSON.parse(
      (await client.getString(`_coordination/bullmq/mails/job/${id}`))!,
    );
    return {
      ...rest,
      timestamp: 0,
      lock: { ...lock, until: lock.until - processedOn > 29_000, worker: typeof lock.worker },
    };
  };
  expect(await shapeOf("b")).toEqual(await shapeOf("c"));
});

it("falls back to transactions on a node that does not know exchanges", async () => {
  const { queue, startWorker } = await startQueue();
  const { write } = ClientSession.prototype;
  let refused = 0;
  vi.spyOn(ClientSession.prototype, "write").mockImplementation(function (
    this: ClientSession,
    command,
    ...rest
  ) {
    if (!Buffer.from(command).includes("\x12\x1b_coordination/bullmq/mails/\x1a"))
      return write.call(this, command, ...rest);
    refused += 1;
    return Promise.reject(new EngineError("VERSION_MISMATCH", "Command has field 12"));
  });
  await queue.addBulk(Array.from({ length: 30 }, () => ({ name: "mail", data: {} })));
  let completed = 0;
  await new Promise((resolve) => {
    for (const _ of [1, 2])
      startWorker(async () => 1).on("completed", () => ++completed === 30 && resolve(0));
  });
  expect(refused).toBeGreaterThan(0);
  expect(refused).toBeLessThanOrEqual(2);
});

it("keeps a worker's first claim ahead of later adds, so that their first job starts at once", async () => {
  const { queue } = await startQueue();
  await queue.waitUntilReady();
  const seen: string[] = [];
  const worker = new Worker("mails", async ({ id }) => void seen.push(`run ${id}`), {
    connection,
    concurrency: 3,
  });
  onTestFinished(() => worker.close(true));
  worker.on("active", ({ id }) => seen.push(`claim ${id}`));
  await worker.waitUntilReady();
  await Promise.all([1, 2, 3].map((data) => queue.add("mail", data)));
  await expect.poll(() => seen).toHaveLength(6);
  expect(seen.slice(0, 2)).toEqual(["claim 1", "run 1"]);
});
