import * as bullmq from "bullmq";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import { bullmqBackend } from "../../../../src/adapters/bullmq/index.ts";
import { EmbeddedEngine, type EngineClient } from "../../../../src/index.ts";
import { type Queue, queue } from "../../../../src/jobs/index.ts";
import { Fixture } from "./describe-fixtures.ts";
import { dataOf, HOUR_MS, NO_REDIS, readJobs, resultOf } from "./job-content.ts";
import { runCommand } from "./run-command.ts";
import { locksReleased } from "./stored-nodes.ts";

/** By then every delay and backoff is over. */
const nextDayMs = 24 * HOUR_MS;

/** The node that the tests of one fixture share. Each test changes only its own queues. */
interface Opened {
  engine: EmbeddedEngine;
  client: EngineClient;
  readonly recordedAt: number;
  /** Whether the key that reserves the id of a removed job has ended since the backup. */
  hasReservationEnded: boolean;
  /** The BullMQ objects of the current test. */
  readonly closable: { close(): Promise<void> }[];
}

/**
 * Declares tests that convert a release's directory, restart, read its jobs and run the unfinished
 * ones. Both libraries take due times from `Date`, which is frozen at the time of the recording until a
 * test moves it.
 */
export function describeJobs(folder: string): void {
  describe("has jobs that", () => {
    const fixture = new Fixture(folder);
    const { recordedAt, content } = fixture.expected.jobs!;
    const opened = { recordedAt, closable: [] } as Partial<Opened> as Opened;
    beforeAll(async () => {
      await fixture.unpack();
      const { keys } = fixture.expected.content;
      opened.hasReservationEnded = !keys.some((key) => key.includes("/mails/unique/unique = "));
      fixture.engines = [await EmbeddedEngine.start(fixture.configs[0]!)];
      await fixture.converted();
      await fixture.close();
      opened.engine = await EmbeddedEngine.start(fixture.configs[0]!);
      fixture.engines = [opened.engine];
      opened.client = opened.engine.client();
      await locksReleased(opened.client);
    });
    afterAll(() => fixture.remove());
    beforeEach(() => void vi.useFakeTimers({ toFake: ["Date"], now: recordedAt }));
    afterEach(async () => {
      vi.useRealTimers();
      await Promise.all(opened.closable.splice(0).map((one) => one.close()));
    });

    it("are read as the release read them", async () => {
      const today = await readJobs({ queue, bullmq, bullmqBackend }, opened.client);
      expect(today).toMatchObject(content);
    });
    describe("in queue()", () => testQueues(opened));
    describe("in BullMQ", () => {
      testBullmqQueues(opened);
      testFlowAndSchedulers(opened);
    });
  });
}

function testQueues(opened: Opened): void {
  it("have every state, with their results, errors and reserved ids", async () => {
    const mails = queue(opened.client, "mails");
    const counts = { waiting: 6, delayed: 2, active: 2, completed: 1, failed: 1 };
    expect(await mails.counts()).toEqual(counts);
    expect(await mails.result("completed")).toEqual(resultOf("completed"));
    await expect(mails.result("failed")).rejects.toMatchObject({
      name: "JobFailedError",
      cause: { name: "RangeError", message: "failed went wrong" },
    });
    expect(await mails.add({}, { id: "waiting" })).toMatchObject({ added: false });
    if (opened.hasReservationEnded) return;
    expect(await mails.add({}, { id: "unique" })).toMatchObject({ added: false });
  });

  it("run once each when they are due, by priority and group, unless canceled", async () => {
    const mails = queue(opened.client, "mails");
    expect(await mails.retry("failed")).toBe(true);
    const now = await drain(mails);
    const [byPriority, inGroup] = [
      ["urgent 1", "waiting 1", "unhurried 1"],
      ["active 2", "behind-1 1", "behind-2 1"],
    ];
    expect(sorted(now)).toEqual(
      sorted([...byPriority, ...inGroup, "failed 1", "first-of-group 1"]),
    );
    expect(now.filter((run) => byPriority.includes(run))).toEqual(byPriority);
    expect(now.filter((run) => inGroup.includes(run))).toEqual(inGroup);
    expect(await mails.get("active-canceled")).toBeUndefined();

    vi.setSystemTime(opened.recordedAt + nextDayMs);
    expect(sorted(await drain(mails, { delayed: 0 }))).toEqual(["backing-off 2", "delayed 1"]);
  });

  it("keep their queue's pause and limits, and run after a resume", async () => {
    const reports = queue(opened.client, "reports");
    const listed = await runCommand(["queue", "list", "--json", "-e", opened.engine.address!]);
    expect(JSON.parse(listed).queues).toContainEqual(
      expect.objectContaining({ name: "reports", paused: true }),
    );
    await expect(reports.add({})).rejects.toMatchObject({ code: "RATE_LIMITED" });
    await reports.resume();
    const runs = await drain(reports, { delayed: 0, concurrency: 3 });
    expect(runs).toEqual(["held-1 1", "held-2 1", "held-3 1"]);
  });
}

/**
 * Works until only `delayed` jobs are unfinished, and checks that jobs run one at a time, with their
 * data, and keep their results. Returns the id and attempt of each run, in order.
 */
async function drain(jobs: Queue, { delayed = 2, concurrency = 1 } = {}): Promise<string[]> {
  const runs: { id: string; attempt: number; data: unknown; isAlone: boolean }[] = [];
  await using _ = jobs.work(
    async ({ id, attempt, data }) => {
      const active = (await jobs.list("active")).jobs;
      // The jobs of the killed worker are active until they have been recovered.
      const isAlone = active.every((job) => job.id === id || job.id.startsWith("active"));
      runs.push({ id, attempt, data, isAlone });
      return resultOf(id);
    },
    { concurrency, onError: () => undefined },
  );
  await expect.poll(() => jobs.counts()).toMatchObject({ waiting: 0, active: 0, delayed });
  for (const { id, data, isAlone } of runs) {
    expect({ data, isAlone }).toEqual({ data: dataOf(id), isAlone: true });
    expect(await jobs.result(id)).toEqual(resultOf(id));
  }
  return runs.map(({ id, attempt }) => `${id} ${attempt}`);
}

function testBullmqQueues(opened: Opened): void {
  it("have every state, with their results, errors and deduplication", async () => {
    const orders = bullmqQueue(opened, "orders");
    const counts = { waiting: 2, prioritized: 2, delayed: 2, active: 1, completed: 1, failed: 1 };
    expect(await orders.getJobCounts()).toMatchObject(counts);
    expect(await orders.getCompleted()).toMatchObject([{ returnvalue: resultOf("completed") }]);
    expect(await orders.getFailed()).toMatchObject([{ failedReason: "failed went wrong" }]);
    await orders.add("again", {}, { deduplication: { id: "only-one" } });
    await orders.add("again", {}, { jobId: "chosen-id" });
    expect(await orders.getJobCounts()).toMatchObject(counts);
  });

  it("run once each when they are due, by priority, beside a new job", async () => {
    const orders = bullmqQueue(opened, "orders");
    await (await orders.getFailed())[0]!.retry();
    // This job would be taken for an earlier one if the ids started again.
    await orders.add("new", dataOf("new"));
    const now = await drainBullmq(opened, "orders", 2);
    const ordered = ["waiting", "deduplicated", "failed", "new", "urgent", "unhurried"];
    expect(sorted(now)).toEqual(sorted([...ordered, "active"]));
    expect(now.filter((name) => name !== "active")).toEqual(ordered);

    vi.setSystemTime(opened.recordedAt + nextDayMs);
    expect(sorted(await drainBullmq(opened, "orders"))).toEqual(["backing-off", "delayed"]);
  });

  it("keep their queue paused, and run after a resume", async () => {
    const held = bullmqQueue(opened, "held");
    expect(await held.isPaused()).toBe(true);
    await held.resume();
    expect(await drainBullmq(opened, "held")).toEqual(["held"]);
  });
}

function testFlowAndSchedulers(opened: Opened): void {
  it("complete their flow, whose parent gets the results of old and new children", async () => {
    const [parent] = await bullmqQueue(opened, "products").getWaitingChildren();
    expect(await drainBullmq(opened, "parts")).toEqual(["grandchild", "child"]);
    expect(await drainBullmq(opened, "products")).toEqual(["parent"]);
    expect(await parent!.getState()).toBe("completed");
    expect(new Set(Object.values(await parent!.getChildrenValues()))).toEqual(
      new Set([resultOf("child-completed"), resultOf("child")]),
    );
  });

  it("are followed by the next job of their scheduler", async () => {
    const repeating = bullmqQueue(opened, "repeating");
    const dueAt = async (id: string) => (await repeating.getJobScheduler(id))!.next!;
    // Each scheduler is due within a day of the recording, and again a day later.
    const due = { cron: await dueAt("cron"), interval: await dueAt("interval") };
    vi.setSystemTime(Math.max(due.cron, due.interval));
    expect(sorted(await drainBullmq(opened, "repeating", 2, 3))).toEqual(["cron", "interval"]);
    for (const [name, time] of Object.entries(due)) {
      const next = time + 24 * HOUR_MS;
      expect(await dueAt(name)).toBe(next);
      const job = await repeating.getJob(`repeat:${name}:${next}`);
      expect([job?.data, await job?.getState()]).toEqual([dataOf(name), "delayed"]);
    }
  });
}

function bullmqQueue({ client, closable }: Opened, name: string) {
  const opened = new bullmq.Queue(name, NO_REDIS, bullmqBackend(client));
  closable.push(opened);
  return opened;
}

/**
 * Works until only `delayed` jobs are unfinished and at least `completedMin` have completed, and
 * checks the data and stored result of each run. Returns the names of the jobs that ran, in order.
 */
async function drainBullmq(
  opened: Opened,
  name: string,
  delayed = 0,
  completedMin = 0,
): Promise<string[]> {
  const jobs = bullmqQueue(opened, name);
  const runs: bullmq.Job[] = [];
  const processor = async (job: bullmq.Job) => {
    runs.push(job);
    return resultOf(job.name);
  };
  const worker = new bullmq.Worker(name, processor, NO_REDIS, bullmqBackend(opened.client));
  opened.closable.push(worker);
  await expect.poll(() => jobs.getCompletedCount()).toBeGreaterThanOrEqual(completedMin);
  const idle = { waiting: 0, prioritized: 0, "waiting-children": 0, active: 0, failed: 0, delayed };
  await expect.poll(() => jobs.getJobCounts()).toMatchObject(idle);
  await worker.close();
  for (const job of runs) {
    expect(job.data).toEqual(dataOf(job.name));
    expect((await jobs.getJob(job.id!))?.returnvalue).toEqual(resultOf(job.name));
  }
  return runs.map((job) => job.name);
}

function sorted(texts: readonly string[]): string[] {
  return [...texts].sort();
}
