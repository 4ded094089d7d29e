import { describe, expect, it } from "vitest";
import { type Job, type JobHandler, queue } from "../../src/jobs/index.ts";
import { block, fillStore, testQueue } from "./engine-bed.ts";
import { forever, type QueueBed, withQueue, withWarnings } from "./queue-bed.ts";

const hourMs = 3_600_000;
const exceeded = { name: "DeadlineExceededError" };
const inMs = (bed: QueueBed, ms: number) => new Date(bed.cluster.clock.wallMs() + ms);
const untilAborted = ({ signal }: Job<unknown>) =>
  new Promise((resolve) => signal.addEventListener("abort", resolve));

const stuck: Record<string, JobHandler<unknown, unknown>> = {
  runs: untilAborted,
  sleeps: (job) => job.sleep("long", hourMs),
  "waits for a signal": (job) => job.waitFor("never"),
  "waits for a child": (job) => job.child("never", "other", null),
  "backs off": () => Promise.reject(new Error("no")),
};

describe.for(Object.entries(stuck))("at its deadline, a job that %s", ([, handler]) => {
  const options = { id: "a", backoff: { fixedMs: hourMs }, group: "g" };

  it(
    "fails with the writes of onFailed, and lets its group continue",
    withQueue(async (bed) => {
      const deadline = inMs(bed, 3_000);
      await bed.jobs.add(null, { ...options, deadline });
      await bed.jobs.add(null, { id: "b", group: "g" });
      bed.work((job) => (job.id === "a" ? handler(job) : "done"), {
        onFailed: (tx, job, error) => tx.put(`failed/${job.id}`, `${error.name} ${+job.deadline!}`),
      });
      await expect(bed.jobs.result("a")).rejects.toThrow(/did not finish by its deadline/);
      const job = (await bed.jobs.get("a"))!;
      expect(job).toMatchObject({ error: exceeded, attempts: 1, deadline: +deadline });
      expect(job.finishedAt! - +deadline).toSatisfy((lateMs) => lateMs >= 0 && lateMs < 100);
      expect(await bed.client.getString("failed/a")).toBe(`${exceeded.name} ${+deadline}`);
      expect(await bed.jobs.result("b")).toBe("done");
      expect(bed.failures.at(-1)).toMatchObject({ error: exceeded, job: { id: "a" } });
      await bed.cluster.advance(1_500);
      expect((await bed.keys()).filter((key) => key.startsWith("due/"))).toEqual([]);
    }),
  );

  it(
    "undoes its steps",
    withQueue(async (bed) => {
      const undone: unknown[] = [];
      await bed.jobs.add(null, { ...options, deadline: inMs(bed, 3_000) });
      bed.work(async (job) => {
        await job.step("charge", () => 7, { undo: () => void undone.push(job.attempt) });
        await handler(job);
      });
      await expect(bed.jobs.result("a")).rejects.toThrow(/deadline/);
      expect(undone).toEqual([1]);
      expect(await bed.jobs.get("a")).toMatchObject({ error: exceeded, undo: { state: "done" } });
    }),
  );
});

it(
  "fails jobs that have not started, wherever they wait",
  withQueue(async (bed) => {
    const deadline = inMs(bed, 1_000);
    await bed.jobs.pause();
    await bed.jobs.addMany([
      { id: "ready", data: 0, deadline },
      { id: "delayed", data: 0, deadline, delayMs: hourMs },
      { id: "next", data: 0, deadline, group: "g" },
      { id: "standby", data: 0, deadline, group: "g" },
      { id: "last", data: 0, group: "g" },
    ]);
    bed.work(({ id }) => id);
    await bed.cluster.advance(1_500);
    const { jobs } = await bed.jobs.list("failed");
    expect(jobs).toMatchObject(Array(4).fill({ error: exceeded, attempts: 0 }));
    await bed.jobs.resume();
    expect(await bed.jobs.result("last")).toBe("last");
  }),
);

it(
  "never calls the handler of a job whose deadline passed without a worker",
  withQueue(async (bed) => {
    await bed.jobs.add(null, { id: "a", deadline: inMs(bed, 100) });
    await bed.cluster.advance(200);
    expect((await bed.jobs.inspect("a"))!.reason!.message).toMatch(/the next worker fails it/);
    let calls = 0;
    bed.work(() => ++calls);
    await expect(bed.jobs.result("a")).rejects.toThrow(/deadline/);
    expect(calls).toBe(0);
    await bed.jobs.retry("a");
    expect(await bed.jobs.result("a")).toBe(1);
  }),
);

it(
  "keeps a deadline that has not passed through a retry, and forgets that of a completed job",
  withQueue(async (bed) => {
    const deadline = inMs(bed, 5_000);
    await bed.jobs.add("fail", { id: "a", attempts: 1, deadline });
    await bed.jobs.add("succeed", { id: "b", deadline });
    bed.work(({ data }) => data === "fail" && Promise.reject(new Error("no")));
    await bed.drained();
    expect((await bed.keys()).filter((key) => key.startsWith("due/"))).toEqual([]);
    await bed.jobs.pause();
    await bed.jobs.retry("a");
    await expect(bed.jobs.result("a")).rejects.toThrow(/deadline/);
  }),
);

it(
  "takes the deadline of new data for a dedupe key",
  withQueue(async (bed) => {
    await bed.jobs.pause();
    bed.work(forever);
    const { id } = await bed.jobs.add(1, { dedupe: "k", deadline: inMs(bed, 1_000) });
    const later = inMs(bed, 3_000);
    await bed.jobs.add(2, { dedupe: "k", deadline: later });
    await expect(bed.jobs.result(id)).rejects.toThrow(later.toISOString());
  }),
);

it(
  "tells a parent that its child has missed its deadline",
  withQueue(async (bed) => {
    const deadline = inMs(bed, 1_000);
    bed.work((job) =>
      job.data === "parent"
        ? job.child("c", "q", null, { deadline, delayMs: hourMs }).catch(String)
        : "ran",
    );
    expect(await bed.jobs.result((await bed.jobs.add("parent")).id)).toMatch(/deadline/);
  }),
);

it(
  "fails the job without the writes of an onFailed that throws",
  withWarnings(async (bed, warnings) => {
    await bed.jobs.add(null, { id: "a", delayMs: hourMs, deadline: inMs(bed, 100) });
    bed.work(forever, {
      onFailed(tx) {
        tx.put("half", "");
        throw new Error("hook");
      },
    });
    await expect(bed.jobs.result("a")).rejects.toThrow(/deadline/);
    expect(await bed.client.get("half")).toBeUndefined();
    await bed.cluster.until(() => /without the writes of onFailed/.test(warnings.join()));
  }),
);

it("fails a job whose handler blocks past its deadline, and drops its writes", async () => {
  const { client, jobs, onError } = await testQueue();
  const { id } = await jobs.add(null, { deadline: new Date(Date.now() + 300) });
  const handler = (job: Job<unknown>) => {
    job.onComplete((tx) => tx.put("shipped", ""));
    block(+job.deadline! - Date.now() + 2);
  };
  jobs.work(handler, { onError });
  await expect(jobs.result(id)).rejects.toThrow(/deadline/);
  expect(await client.get("shipped")).toBeUndefined();
});

it("fails a waiting job in a full store", async () => {
  const { engine, client, jobs, onError } = await testQueue({ storeBytesMax: 4_000_000 });
  const deadline = new Date(Date.now() + 600_000);
  const { id } = await jobs.add(null, { delayMs: hourMs, deadline });
  jobs.work(forever, { onError, onFailed: () => undefined });
  await fillStore(client);
  await engine.skipTime(600_000);
  await expect(jobs.result(id)).rejects.toThrow(/deadline/);
});

it("refuses a deadline that is no Date", async () => {
  const { client } = await testQueue();
  const jobs = queue(client, "q");
  await expect(jobs.add(null, { deadline: 5_000 })).rejects.toThrow(
    /deadline must be a valid Date/,
  );
});
