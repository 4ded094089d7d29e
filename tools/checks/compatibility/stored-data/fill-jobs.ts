/*
 * Leaves jobs in every state, each named after its state. Workers are left in the middle of a job,
 * so the process must be killed afterwards. `describe-jobs.ts` runs what is unfinished, also in the
 * fixtures of earlier releases: give new kinds of jobs queues of their own.
 */

import type { Job } from "bullmq";
import type { EngineClient } from "../../../../src/index.ts";
import type { AddOptions } from "../../../../src/jobs/index.ts";
import { until } from "../../../harness/index.ts";
import { dataOf, HOUR_MS, type JobPackages, NO_REDIS, resultOf } from "./job-content.ts";

const dayMs = 24 * HOUR_MS;

/**
 * Fills the queues in two halves, so that a snapshot taken `between` them and the log after it each
 * hold jobs of both libraries.
 */
export async function fillJobs(
  packages: JobPackages,
  client: EngineClient,
  between: () => Promise<unknown>,
): Promise<void> {
  await fillPausedQueue(packages, client);
  await fillFlow(packages, client);
  await fillSchedulers(packages, client);
  await between();
  await fillQueue(packages, client);
  await fillBullmqQueues(packages, client);
}

/** Completes, fails or never ends, as the job's name says. */
async function handle(name: string): Promise<object> {
  if (name.startsWith("active")) await new Promise(() => undefined);
  if (name !== "failed" && name !== "backing-off") return resultOf(name);
  const error = new RangeError(`${name} went wrong`);
  // A real stack trace would store the paths of the recording machine.
  error.stack = `${error}\n    at handle (worker.js:1:1)`;
  throw error;
}

/** `mails` has no stored settings. */
async function fillQueue({ queue }: JobPackages, client: EngineClient): Promise<void> {
  const mails = queue(client, "mails");
  const add = (id: string, options?: AddOptions) => mails.add(dataOf(id), { id, ...options });
  const start = async (id: string, state: string, options?: AddOptions) => {
    await add(id, options);
    await until(`a job to be ${state}`, async () => (await mails.get(id))?.state === state);
  };
  mails.work(({ id }) => handle(id), { concurrency: 2, onError: () => undefined });
  await start("completed", "completed");
  await start("unique", "completed", { uniqueForMs: 10 * dayMs });
  await mails.remove("unique");
  await start("failed", "failed", { attempts: 1 });
  const backoff = { firstMs: 2 * HOUR_MS, maxMs: 2 * HOUR_MS };
  await start("backing-off", "delayed", { attempts: 3, backoff });
  // These two occupy the worker, so all later jobs stay where they are added.
  await start("active", "active", { group: "acme/east" });
  await start("active-canceled", "active");
  await mails.cancel("active-canceled");
  await add("behind-1", { group: "acme/east" });
  await add("behind-2", { group: "acme/east", priority: -9 });
  await add("first-of-group", { group: "other" });
  await add("unhurried", { priority: 5 });
  await add("waiting", { timeoutMs: HOUR_MS });
  await add("urgent", { priority: -5 });
  await add("delayed", { delayMs: HOUR_MS });
  await add("canceled");
  await mails.cancel("canceled");
}

/** `reports` is paused and full, and has used one permit of its rate limit. */
async function fillPausedQueue({ queue }: JobPackages, client: EngineClient): Promise<void> {
  const reports = queue(client, "reports");
  await reports.configure({
    concurrency: 1,
    rate: { max: 100, perMs: dayMs },
    groupConcurrency: 2,
    jobsMax: 3,
    keep: { completed: { count: 50, forMs: 30 * dayMs }, failed: { count: 5 } },
  });
  const worker = reports.work(({ id }) => handle(id));
  await reports.add(dataOf("completed"), { id: "completed" });
  await reports.result("completed");
  await worker.close();
  await reports.pause();
  await reports.addMany(["held-1", "held-2", "held-3"].map((id) => ({ id, data: dataOf(id) })));
}

async function fillBullmqQueues(packages: JobPackages, client: EngineClient): Promise<void> {
  const { Queue, Worker } = packages.bullmq;
  const backend = packages.bullmqBackend(client);
  const orders = new Queue("orders", NO_REDIS, backend);
  const add = (name: string, options = {}) => orders.add(name, dataOf(name), options);
  const start = async (name: string, state: string, options = {}) => {
    const job = await add(name, options);
    await until(`a job to be ${state}`, async () => (await job.getState()) === state);
  };
  const processor = async (job: Job) => {
    if (job.name === "completed") await Promise.all([job.log("a line"), job.updateProgress(50)]);
    return await handle(job.name);
  };
  new Worker("orders", processor, NO_REDIS, backend);
  await start("completed", "completed");
  await start("failed", "failed");
  await start("backing-off", "delayed", { attempts: 3, backoff: HOUR_MS });
  // This job occupies the worker, so all later jobs stay where they are added.
  await start("active", "active");
  await add("unhurried", { priority: 9 });
  await add("urgent", { priority: 1 });
  await add("waiting", { jobId: "chosen-id" });
  await add("deduplicated", { deduplication: { id: "only-one" } });
  await add("delayed", { delay: HOUR_MS });

  const held = new Queue("held", NO_REDIS, backend);
  await held.setGlobalConcurrency(1);
  await held.pause();
  await held.add("held", dataOf("held"));
}

/** A flow of three levels over two queues, in which one child has completed. */
async function fillFlow(packages: JobPackages, client: EngineClient): Promise<void> {
  const backend = packages.bullmqBackend(client);
  const part = (name: string) => ({ name, queueName: "parts", data: dataOf(name) });
  await new packages.bullmq.FlowProducer(NO_REDIS, backend).add({
    ...part("parent"),
    queueName: "products",
    children: [part("child-completed"), { ...part("child"), children: [part("grandchild")] }],
  });
  await completeNext(packages, client, "parts");
}

/** A daily interval that has run once, and a daily cron pattern that has not. */
async function fillSchedulers(packages: JobPackages, client: EngineClient): Promise<void> {
  const queue = new packages.bullmq.Queue("repeating", NO_REDIS, packages.bullmqBackend(client));
  const template = (name: string) => ({ name, data: dataOf(name) });
  await queue.upsertJobScheduler("interval", { every: dayMs }, template("interval"));
  await completeNext(packages, client, "repeating");
  await queue.upsertJobScheduler("cron", { pattern: "0 3 * * *", tz: "UTC" }, template("cron"));
}

async function completeNext(
  { bullmq, bullmqBackend }: JobPackages,
  client: EngineClient,
  name: string,
): Promise<void> {
  const worker = new bullmq.Worker(name, null, NO_REDIS, bullmqBackend(client));
  const job = await worker.getNextJob("token");
  if (job === undefined) throw new Error(`BullMQ queue ${name} has no job to complete`);
  await job.moveToCompleted(resultOf(job.name), "token", false);
  await worker.close();
}
