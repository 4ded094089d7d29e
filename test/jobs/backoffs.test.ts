import { describe, expect, it } from "vitest";
import {
  type Job,
  type JobState,
  type ListOptions,
  type Queue,
  RetryLater,
} from "../../src/jobs/index.ts";
import { simulate } from "../../src/testing/index.ts";
import { seed } from "../../tools/checks/seed.ts";
import { fillStore, testQueue } from "./engine-bed.ts";
import { forever, numbers, QueueBed, withQueue } from "./queue-bed.ts";

const hourMs = 3_600_000;
const monthMs = 720 * hourMs;
const backoff = { fixedMs: hourMs };
const own = { attempts: 3, backoff };
const onlyBackoff = { only: "backoff" } as const;

function raise(error: string | Error): never {
  throw typeof error === "string" ? new Error(error) : error;
}

async function listAll(jobs: Queue, state: JobState, options: ListOptions): Promise<string[]> {
  const { jobs: page, next } = await jobs.list(state, options);
  const rest = next === undefined ? [] : await listAll(jobs, state, { ...options, after: next });
  return [...page.map(({ id }) => id), ...rest].sort();
}

interface Shape {
  /** Where the job rests during an outage, and after it has been restarted. */
  readonly rests: "failed" | "backoff" | "planned";
  readonly later?: "planned";
  readonly step?: string;
  readonly options?: object;
  readonly run: (job: Job<unknown>, call: () => void) => unknown;
}

const shapes: readonly Shape[] = [
  { rests: "failed", options: { attempts: 1 }, run: (_, call) => call() },
  { rests: "failed", step: "a", run: (job, call) => job.step("a", call, { attempts: 1 }) },
  { rests: "backoff", run: (_, call) => call() },
  { rests: "backoff", step: "a", run: (job, call) => job.step("a", call) },
  { rests: "backoff", step: "a", run: (job, call) => job.step("a", call, own) },
  {
    rests: "backoff",
    later: "planned",
    step: "b",
    run: (job, call) => Promise.all([job.sleep("trial", monthMs), job.step("b", call, own)]),
  },
  { rests: "planned", options: { delayMs: hourMs / 2 }, run: () => undefined },
  { rests: "planned", run: (job) => job.waitFor("approved") },
  { rests: "planned", run: (job) => job.step("a", () => raise(new RetryLater(hourMs)), own) },
  ...[(job: Job<unknown>) => job.sleep("trial", monthMs), () => raise(new RetryLater(hourMs))].map(
    (wait): Shape => ({
      rests: "planned",
      options: { backoff: { fixedMs: 1 } },
      run: (job) => (job.attempt === 1 ? raise("once") : wait(job)),
    }),
  ),
];
const patterns = ["card * declined", "HTTP 401 for order *", "HTTP 503 for order *"];

it("agrees with a model of a random mix of jobs", async () => {
  await simulate({ seed, nodes: 1 }, async (cluster) => {
    const bed = new QueueBed(cluster);
    const { jobs } = bed;
    const { random } = cluster;
    const model = [...shapes, ...numbers(14).map(() => random.pick(shapes))].map((shape, at) => ({
      ...shape,
      id: String(400 + at),
      rests: shape.rests as string,
      pattern: random.pick(patterns),
    }));
    const ids = (rests: string, among = model) =>
      among.filter((job) => job.rests === rests).map(({ id }) => id);
    let isDown = true;
    await jobs.addMany(model.map(({ id, options }) => ({ id, data: null, backoff, ...options })));
    await using _ = bed.work(
      (job) => {
        const { run, pattern } = model.find(({ id }) => id === job.id)!;
        return run(job, () => isDown && raise(pattern.replace("*", job.id)));
      },
      { concurrency: 30 },
    );
    for (let round = 0; ; round++) {
      await cluster.advance(4_000);
      isDown = false;
      expect((await jobs.status())?.backingOff).toBe(ids("backoff").length);
      for (const only of ["backoff", "planned"] as const)
        expect(await listAll(jobs, "delayed", { only, limit: 4 })).toEqual(ids(only));
      const { groups, isComplete } = await jobs.failures();
      const grouped = groups.reduce((sum, group) => sum + group.failed + group.backingOff, 0);
      expect([grouped, isComplete]).toEqual([ids("failed").length + ids("backoff").length, true]);
      if (groups.length === 0) break;
      const { key: failure, step, pattern, ...group } = random.pick(groups);
      const members = model.filter((job) => job.step === step && job.pattern === pattern);
      const [failed, backingOff] = [ids("failed", members), ids("backoff", members)];
      expect(group).toMatchObject({ failed: failed.length, backingOff: backingOff.length });
      expect(await listAll(jobs, "failed", { failure, limit: 1 })).toEqual(failed);
      expect(await listAll(jobs, "delayed", { failure })).toEqual(backingOff);
      const moved = round < 3 ? members : model;
      expect(await jobs.retryAll(round < 3 ? { failure } : {})).toBe(ids("failed", moved).length);
      expect(await jobs.runAllNow(round < 3 ? { failure } : onlyBackoff)).toBe(
        ids("backoff", moved).length,
      );
      for (const job of moved) if (job.rests !== "planned") job.rests = job.later ?? "completed";
    }
  });
});

/** A queue with the job `failing`, which backs off, and the job `planned`. */
async function mixedQueue(settings?: Parameters<typeof testQueue>[0]) {
  const bed = await testQueue(settings);
  const { jobs, onError } = bed;
  await jobs.add(null, { id: "planned", delayMs: monthMs });
  await jobs.add(null, { id: "failing", group: "g", backoff });
  await using _ = jobs.work(() => raise("down"), { onError });
  await bed.until("failing", "delayed");
  return bed;
}

describe("jobs that back off", () => {
  it("are recognized without a mark, as 0.4.0 has stored them", async () => {
    const { jobs, client } = await mixedQueue();
    const prefix = "_coordination/jobs/q/";
    for (const id of ["planned", "failing"]) {
      const record = JSON.parse(Buffer.from((await client.get(`${prefix}job/${id}`))!).toString());
      const key = record.key.slice(0, -1);
      await client.put(prefix + key, (await client.get(prefix + record.key))!);
      await client.delete(prefix + record.key);
      await client.put(`${prefix}job/${id}`, JSON.stringify({ ...record, key }));
    }
    expect((await jobs.status())?.backingOff).toBe(1);
    expect(await listAll(jobs, "delayed", onlyBackoff)).toEqual(["failing"]);
    expect(await listAll(jobs, "delayed", { only: "planned" })).toEqual(["planned"]);
    expect(await jobs.runAllNow(onlyBackoff)).toBe(1);
  });

  it("are listed and run behind more planned jobs than the count passes", async () => {
    const { jobs } = await mixedQueue();
    expect(await jobs.status()).not.toHaveProperty("isBackingOffPartial");
    await jobs.addMany(numbers(1_000).map((data) => ({ data, backoff, delayMs: hourMs / 2 })));
    expect(await jobs.status()).toMatchObject({ backingOff: 0, isBackingOffPartial: true });
    expect(await jobs.failures({ limit: 50 })).toMatchObject({
      scanned: 500,
      total: 1_002,
      isComplete: false,
    });
    expect(await listAll(jobs, "delayed", { ...onlyBackoff, group: "g" })).toEqual(["failing"]);
    expect(await listAll(jobs, "delayed", { ...onlyBackoff, group: "other" })).toEqual([]);
    expect(await jobs.runAllNow(onlyBackoff)).toBe(1);
  });

  it("can be run in a full store, and leave nothing behind", async () => {
    const { jobs, client, keys } = await mixedQueue({ storeBytesMax: 4 * 1024 * 1024 });
    await fillStore(client);
    expect(await jobs.runAllNow({ failure: (await jobs.failures()).groups[0]!.key })).toBe(1);
    await jobs.delete();
    expect([await keys(), (await jobs.failures()).total]).toEqual([[], 0]);
  });

  it(
    "end only the backoff of the step that is in the group",
    withQueue(async (bed) => {
      const { jobs, cluster } = bed;
      const calls: string[] = [];
      await jobs.add(null);
      await using _ = bed.work((job) =>
        Promise.all(
          ["a", "b"].map((name) => job.step(name, () => calls.push(name) && raise("down"), own)),
        ),
      );
      const groupOf = async (name: string) =>
        (await jobs.failures()).groups.find(({ step }) => step === name)!;
      await cluster.advance(3_000);
      await jobs.runAllNow({ failure: (await groupOf("b")).key });
      await cluster.advance(3_000);
      expect(calls).toEqual(["a", "b", "b"]);
      expect((await groupOf("b")).example.error).toMatchObject({ step: "b", stepAttempt: 2 });
    }),
  );
});

describe("the options of runAllNow and retryAll", () => {
  it("are refused unless they are a valid selection", async () => {
    const { jobs } = await mixedQueue();
    const [group] = (await jobs.failures()).groups;
    const wrong = [
      ...["backoff", group, group!.key, { only: "backof" }, { only: "" }, { onyl: "failing" }],
      ...[3, "SIGHUP", { ok: true }, await jobs.counts()],
      ...[{ filter: "backoff" }, { backoffOnly: true }, { faliure: "x" }, { failure: "down" }],
    ];
    const refused = { code: "INVALID_REQUEST" };
    for (const options of wrong) {
      await expect(jobs.runAllNow(options as never)).rejects.toMatchObject(refused);
      await expect(jobs.retryAll(options as never)).rejects.toMatchObject(refused);
    }
    await expect(jobs.runAllNow({ failure: undefined as never })).rejects.toMatchObject(refused);
    await expect(jobs.list("failed", onlyBackoff)).rejects.toMatchObject(refused);
    await expect(jobs.list("active", { failure: group!.key })).rejects.toMatchObject(refused);
    expect((await jobs.counts()).delayed).toBe(2);
  });
});

describe("failures", () => {
  it(
    "says when a kind of error began, and when it was last seen",
    withQueue(async (bed) => {
      const { jobs, cluster } = bed;
      await jobs.add(null, { id: "a", attempts: 3, backoff: { fixedMs: 1_000 } });
      await jobs.add(null, { id: "b", attempts: 2, backoff: { fixedMs: 3_000 } });
      await using _ = bed.work(({ attempt }) => raise(attempt === 1 ? "other" : `down ${attempt}`));
      await cluster.advance(5_000);
      const [a, b] = [await jobs.inspect("a"), await jobs.inspect("b")];
      expect((await jobs.failures()).groups).toMatchObject([
        { firstAt: a!.attemptLog[1]!.endedAt, lastAt: b!.finishedAt, example: { id: "b" } },
      ]);
    }),
  );

  it("limits the jobs and the groups, and says so", async () => {
    const { jobs, onError } = await testQueue();
    const added = await jobs.addMany([...numbers(103), 7].map((data) => ({ data, attempts: 1 })));
    jobs.work((job) => raise("x".repeat(job.data)), { onError, concurrency: 50 });
    await Promise.allSettled(added.map(({ id }) => jobs.result(id)));
    const { groups, omittedGroups } = await jobs.failures();
    expect([groups.length, groups[0]!.failed, omittedGroups]).toEqual([100, 2, 3]);
    expect(await jobs.failures({ limit: 10 })).toMatchObject({
      scanned: 10,
      total: 104,
      isComplete: false,
    });
  });
});

it(
  "names the job that has run longest, and its step",
  withQueue(async (bed) => {
    const { jobs, cluster } = bed;
    const worker = bed.work((job) => job.step("upload", forever), { concurrency: 3 });
    for (const id of ["m", "a", "z"]) {
      await jobs.add(null, { id });
      await cluster.advance(4_000);
    }
    const { startedAt, runningSteps } = (await jobs.list("active", { explain: true })).jobs[1]!;
    expect((await jobs.status())?.longestRunning).toEqual({
      id: "m",
      startedAt,
      step: "upload",
      stepStartedAt: runningSteps![0]!.startedAt,
    });
    await worker.close({ timeoutMs: 0 });
    expect(await jobs.status()).not.toHaveProperty("longestRunning");
  }),
);
