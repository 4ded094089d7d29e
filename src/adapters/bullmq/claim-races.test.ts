import { Queue, setDefaultBackendFactory, Worker } from "bullmq";
import { describe, expect, it, onTestFinished } from "vitest";
import { leaveBeforeCommit } from "../../../test/jobs/leave-before-commit.ts";
import { EmbeddedEngine } from "../../index.ts";
import { bullmqBackend } from "./index.ts";

const connection = {};

/** Starts a queue with the waiting jobs `a`, `b` and `c`, and prepares a race on its engine. */
async function startQueue() {
  const engine = await EmbeddedEngine.startInMemory();
  const opened: { close(force?: boolean): Promise<void> }[] = [];
  onTestFinished(async () => {
    await Promise.all(opened.map((one) => one.close(true)));
    await engine.close();
    setDefaultBackendFactory();
  });
  const race = leaveBeforeCommit(engine.client(), "_coordination/bullmq/mails/live/worker/");
  setDefaultBackendFactory(bullmqBackend(engine.client()));
  const queue = new Queue("mails", { connection });
  opened.push(queue);
  await queue.addBulk(["a", "b", "c"].map((name) => ({ name, data: {} })));

  /** Starts a worker that claims only when told to. Like a process, it has a cache of its own. */
  async function startWorker() {
    setDefaultBackendFactory(bullmqBackend(engine.client()));
    const worker = new Worker("mails", null, { connection });
    opened.push(worker);
    await worker.waitUntilReady();
    return { worker, claim: () => worker.getNextJob("token", { block: false }) };
  }
  return { race, queue, startWorker };
}

it("refuses a claim that arrives after its worker has left, so the job does not stall", async () => {
  const { race, startWorker } = await startQueue();
  const { claim } = await startWorker();
  await race.arm();
  // The worker registers again, and claims under its new lease.
  expect(await claim()).toMatchObject({ name: "a", attemptsStarted: 1 });
  expect(await race.hasLeft()).toBe(true);
  const { worker: checker } = await startWorker();
  expect(await checker.getBackend().moveStalledJobsToWait()).toEqual([]);
});

describe("the global concurrency", () => {
  it("counts a job that another process has claimed unseen", async () => {
    const { queue, startWorker } = await startQueue();
    await queue.setGlobalConcurrency(2);
    const [first, second] = [await startWorker(), await startWorker()];
    expect(await first.claim()).toMatchObject({ name: "a" });
    // This leaves the waiting jobs as the first worker knows them. Only the count has changed.
    await queue.add("urgent", {}, { lifo: true });
    expect(await second.claim()).toMatchObject({ name: "urgent" });
    expect(await first.claim()).toBeUndefined();
    expect(await queue.getActiveCount()).toBe(2);
  });

  it("counts the claims that share a transaction", async () => {
    const { queue, startWorker } = await startQueue();
    await queue.setGlobalConcurrency(2);
    const { claim } = await startWorker();
    const claimed = await Promise.all([claim(), claim(), claim()]);
    expect(claimed.map((job) => job?.name)).toEqual(["a", "b", undefined]);
  });

  it("stops counting a job that another process has finished unseen", async () => {
    const { queue, startWorker } = await startQueue();
    const [first, second] = [await startWorker(), await startWorker()];
    const [one, other] = [await first.claim(), await second.claim()];
    await queue.setGlobalConcurrency(1);
    expect(await first.claim()).toBeUndefined();
    await other.moveToCompleted("sent", "token", false);
    await one.moveToCompleted("sent", "token", true);
    expect(await queue.getJobCounts("active", "waiting")).toMatchObject({ active: 1, waiting: 0 });
  });
});
