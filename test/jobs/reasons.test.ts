import { describe, expect, it } from "vitest";
import { type JobState, queue, RetryLater } from "../../src/jobs/index.ts";
import { gate, testQueue } from "./engine-bed.ts";

const hourMs = 3_600_000;
const forever = () => new Promise<never>(() => undefined);
const quickly = { closeTimeoutMs: 2 };
const withIds = (...ids: string[]) => ids.map((id) => ({ id, data: null }));

async function reasonBed() {
  const bed = await testQueue(quickly);
  const { jobs } = bed;
  /** Returns a job's reason, which its list must give too. */
  const why = async (id: string) => {
    const { state, reason } = (await jobs.inspect(id))!;
    const listed = (await jobs.list(state, { explain: true })).jobs.find((job) => job.id === id);
    expect(listed?.reason).toEqual(reason);
    return reason;
  };
  return { ...bed, why };
}

describe("the reason of a waiting job", () => {
  it("is no worker, a pause, or busy slots, and so is that of its queue", async () => {
    const { jobs, why, until } = await reasonBed();
    expect(await jobs.status()).toBeUndefined();
    await jobs.addMany(withIds("a", "b", "c"));
    expect(await why("a")).toEqual({ kind: "no-worker", message: "The queue has no worker." });
    await jobs.pause();
    expect((await why("a"))?.message).toBe("The queue is paused, and it has no worker.");
    jobs.work(forever, { concurrency: 2 });
    await jobs.resume();
    await until("b", "active");
    const busy = { kind: "busy", message: "All slots are busy: 1 worker with 2 slots." };
    expect([await why("a"), await why("c")]).toEqual([undefined, busy]);
    expect(await jobs.status()).toMatchObject({
      counts: { waiting: 1, active: 2 },
      workers: [{ slots: 2, process: { pid: process.pid } }],
      reason: busy,
    });
    expect(await jobs.get("c")).not.toHaveProperty("reason");
  });

  it("is the concurrency limit", async () => {
    const { jobs, why, until } = await reasonBed();
    await jobs.configure({ concurrency: 1 });
    await jobs.addMany(withIds("a", "b"));
    jobs.work(forever, { concurrency: 5 });
    await until("a", "active");
    expect((await why("b"))?.message).toBe(
      "The queue is at its concurrency limit of 1 active job.",
    );
    expect((await jobs.status())?.limits).toMatchObject({ concurrency: 1, rate: null });
  });

  it("is the rate limit, until the oldest start has left its period", async () => {
    const { jobs, why } = await reasonBed();
    await jobs.configure({ rate: { max: 2, perMs: hourMs } });
    await jobs.addMany(withIds("a", "b", "c"));
    jobs.work(() => 1);
    await jobs.result("b");
    const reason = await why("c");
    expect(reason?.message).toMatch(/^The rate limit of 2 jobs per 1 h is used up until .* UTC\.$/);
    expect(reason?.until).toBe((await jobs.get("a"))!.startedAt! + hourMs);
  });

  it("is a pause that a handler has asked for", async () => {
    const { jobs, why, until } = await reasonBed();
    await jobs.addMany(withIds("a", "b"));
    jobs.work(() => Promise.reject(new RetryLater(hourMs, { pauseQueue: true })));
    const { runAt } = await until("a", "delayed");
    expect(await why("b")).toMatchObject({ kind: "paused", until: runAt });
    expect(await why("a")).toMatchObject({ kind: "scheduled", until: runAt });
  });

  it("is the job before it in its group, and what holds that one up", async () => {
    const { jobs, why, until, onError } = await reasonBed();
    const options = { group: "g", backoff: { fixedMs: hourMs } };
    await jobs.addMany(withIds("a", "b", "c").map((job) => ({ ...job, ...options })));
    const behind = 'It is behind job "a" of its group "g". That job is';
    expect((await why("a"))?.kind).toBe("no-worker");
    expect((await why("c"))?.message).toBe(`${behind} waiting too. The queue has no worker.`);
    const failure = gate();
    jobs.work(() => failure.opened.then(() => Promise.reject(new TypeError("down"))), {
      concurrency: 3,
      onError,
    });
    await until("a", "active");
    expect(await why("b")).toEqual({ kind: "group", behind: "a", message: `${behind} active.` });
    failure.open();
    const { runAt } = await until("a", "delayed");
    const reason = await why("b");
    expect(reason).toMatchObject({ kind: "group", behind: "a", until: runAt });
    expect(reason?.message).toMatch(
      /backing off until .*: attempt 1 of 5 failed with "TypeError: down"\.$/,
    );
    expect((await jobs.status())?.reason?.message).toMatch(
      /^Every waiting job .* Job "b" is behind job "a"/,
    );
  });
});

describe("the reason of a delayed job", () => {
  it("is its time, and then that no worker has noticed it", async () => {
    const { jobs, why, engine } = await reasonBed();
    await jobs.add(null, { id: "a", delayMs: hourMs });
    expect(await why("a")).toMatchObject({
      kind: "scheduled",
      until: (await jobs.get("a"))?.runAt,
    });
    expect((await jobs.status())?.reason).toBeUndefined();
    await engine.skipTime(hourMs + 1);
    expect((await why("a"))?.message).toMatch(
      /^It has been due since .*\. The queue has no worker\.$/,
    );
    expect((await jobs.status())?.reason?.kind).toBe("no-worker");
  });

  it("is not a backoff if the handler has put the job off since it failed", async () => {
    const { jobs, why, until, onError, engine } = await reasonBed();
    const errors = [new Error("first"), new RetryLater(9 * hourMs)];
    await jobs.add(null, { id: "a", backoff: { fixedMs: hourMs } });
    jobs.work(() => Promise.reject(errors.shift()), { onError });
    await until("a", "delayed");
    expect((await why("a"))?.kind).toBe("backoff");
    await engine.skipTime(hourMs + 1);
    await expect.poll(async () => (await jobs.inspect("a"))?.reason?.kind).toBe("scheduled");
  });

  it.each([
    ["sleep", /^It is sleeping in step "nap" until .* UTC\.$/],
    ["signal", /^It is waiting for the signal "approved"\.$/],
    ["children", /^It is waiting for 2 children in step "parts"\.$/],
  ])("is its %s", async (kind, message) => {
    const { jobs, why, until } = await reasonBed();
    await jobs.add(null, { id: "a" });
    jobs.work(async (job) => {
      if (kind === "sleep") await job.sleep("nap", hourMs);
      else if (kind === "signal") await job.waitFor("approved");
      else await job.children("parts", "other", [{ data: 1 }, { data: 2 }]);
    });
    await until("a", "delayed");
    expect(await why("a")).toMatchObject({ kind, message: expect.stringMatching(message) });
  });

  it("is the running job with its dedupe key", async () => {
    const { jobs, why, until } = await reasonBed();
    const first = await jobs.add(1, { dedupe: "key" });
    jobs.work(forever, { concurrency: 2 });
    await until(first.id, "active");
    const second = await jobs.add(2, { dedupe: "key" });
    expect(await why(second.id)).toMatchObject({ kind: "job", behind: first.id });
  });
});

it("says that the worker of an active job has gone", async () => {
  const { jobs, why, client } = await reasonBed();
  await jobs.add(null, { id: "a" });
  const prefix = "_coordination/jobs/q/";
  await client.deleteRange({ prefix: `${prefix}open/ready/` });
  await client.put(
    `${prefix}open/active/a`,
    JSON.stringify({ id: "a", worker: "dead", startedAt: 1 }),
  );
  expect((await why("a"))?.message).toMatch(/^Its worker has gone/);
  expect((await jobs.status())?.reason?.kind).toBe("no-worker");
});

describe("list with a group", () => {
  it("pages through exactly the jobs of the group in every state", async () => {
    const { client, onError } = await testQueue(quickly);
    const jobs = queue<string>(client, "q");
    await jobs.configure({ groupConcurrency: 4 });
    const plan = [
      "ok",
      "ok",
      "ok",
      "bad",
      "bad",
      "backoff",
      "backoff",
      "hang",
      "hang",
      "wait",
      "wait",
      "wait",
    ];
    const later = Array.from({ length: 3 }, () => "later");
    const optionsOf = (data: string) =>
      data === "later"
        ? { delayMs: hourMs }
        : { attempts: data === "bad" ? 1 : 2, backoff: { fixedMs: hourMs } };
    // One group's name is a prefix of the other's.
    for (const group of ["g/1", "g"])
      await jobs.addMany([...plan, ...later].map((data) => ({ data, group, ...optionsOf(data) })));
    jobs.work(
      ({ data }) =>
        data === "ok" ? 1 : data === "hang" ? forever() : Promise.reject(new Error(data)),
      { concurrency: 20, onError },
    );
    const counts = { waiting: 6, delayed: 10, active: 4, completed: 6, failed: 4 };
    await expect.poll(() => jobs.counts()).toEqual(counts);
    for (const state of Object.keys(counts) as JobState[]) {
      const wanted = (await jobs.list(state)).jobs.filter(({ group }) => group === "g");
      for (const limit of [1, 2, 100]) {
        const found: string[] = [];
        let after: string | undefined;
        do {
          const page = await jobs.list(state, { group: "g", limit, ...(after && { after }) });
          expect(page.jobs.length).toBeLessThanOrEqual(limit);
          found.push(...page.jobs.map(({ id }) => id));
          after = page.next;
        } while (after !== undefined);
        expect(found.sort(), `${state} by ${limit}`).toEqual(wanted.map(({ id }) => id).sort());
      }
    }
  });

  it("ends a page after searching 2,000 jobs, and continues there", async () => {
    const { jobs } = await testQueue();
    await jobs.addMany(Array.from({ length: 2_000 }, () => ({ data: null, delayMs: hourMs })));
    await jobs.add(null, { id: "wanted", group: "g", delayMs: 2 * hourMs });
    const first = await jobs.list("delayed", { group: "g" });
    expect(first).toEqual({ jobs: [], next: expect.any(String) });
    const second = await jobs.list("delayed", { group: "g", after: first.next! });
    expect(second).toMatchObject({ jobs: [{ id: "wanted" }], next: undefined });
  });
});
