import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { transact } from "../../src/coordination/index.ts";
import { type Job, JobCanceledError } from "../../src/jobs/index.ts";
import { gate, testQueue } from "./engine-bed.ts";
import { numbers, withQueue } from "./queue-bed.ts";

const dayMs = 86_400_000;

describe("the mailbox", () => {
  it("delivers each message once and in order, and is removed with its job", async () => {
    const { jobs, client, until, keys } = await testQueue();
    const { id } = await jobs.add(null);
    const posts = ["a", "b", "a", "c"].map((text) => jobs.post(id, text, { id: text }));
    expect(await Promise.all(posts)).toEqual([true, true, false, true]);
    jobs.work((job) => Promise.all(numbers(5).map((at) => job.receive(`m${at}`))));
    await until(id, "delayed");
    expect((await jobs.inspect(id))!.reason!.message).toContain('a message in step "m3"');
    const aborted = transact(client, (tx) =>
      jobs.post(id, "no", { tx }).then(() => Promise.reject("no")),
    );
    await expect(aborted).rejects.toBe("no");
    await transact(client, (tx) =>
      Promise.all([jobs.post(id, "d", { tx }), jobs.post(id, undefined, { tx })]),
    );
    expect(await jobs.result(id)).toEqual(["a", "b", "c", "d", null]);
    expect([await jobs.post(id, "late"), await jobs.remove(id), await keys()]).toEqual([
      false,
      true,
      [],
    ]);
  });

  it.each([
    { count: 50, bytes: 1 },
    { count: 16, bytes: 999_000 },
  ])("refuses more than $count messages of $bytes bytes", async ({ count, bytes }) => {
    const { jobs } = await testQueue();
    await jobs.configure({ stepsMax: 50 });
    const { id } = await jobs.add(null);
    for (const _ of numbers(count)) await jobs.post(id, "x".repeat(bytes));
    await expect(jobs.post(id, "x".repeat(bytes))).rejects.toThrow(
      `is full, with ${count} messages`,
    );
  });

  it("leaves a message that came after a timeout to the next receive", async () => {
    const { jobs, until, engine } = await testQueue();
    jobs.work(async (job) => [
      await job.receive("a", { timeoutMs: dayMs }),
      await job.receive("b"),
    ]);
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    await jobs.pause();
    await engine.skipTime(2 * dayMs);
    await jobs.post(id, "late");
    await jobs.resume();
    expect(await jobs.result(id)).toEqual([null, "late"]);
  });

  it.each<[string, (job: Job<unknown>) => Promise<unknown>[]]>([
    ["a sleep", (job) => [job.receive("a"), job.sleep("b", 100)]],
    [
      "a sleep, from inside a function",
      (job) => [(async () => await job.receive("a"))(), job.sleep("b", 100)],
    ],
    ["a labeled sleep", (job) => [job.receive("a").then(String), job.sleep("b", 100).then(String)]],
    [
      "a function",
      (job) => [job.receive("a").then(String), (async () => await job.sleep("b", 100))()],
    ],
  ])("gives no message to a receive that has lost a race with %s", (_, rivals) =>
    withQueue(async (bed) => {
      bed.work(async (job) => {
        await Promise.race(rivals(job));
        await job.sleep("meanwhile", 5_000);
        return await job.receive("next", { timeoutMs: 0 });
      });
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(1_000);
      await bed.jobs.post(id, "hello");
      expect(await bed.jobs.result(id)).toBe("hello");
    })(),
  );

  it.each([false, true])("serves a receive that is raced again (in a function: %s)", (isWrapped) =>
    withQueue(async (bed) => {
      bed.work(async (job) => {
        const answer = isWrapped ? (async () => await job.receive("a"))() : job.receive("a");
        for (const day of numbers(5))
          if (await Promise.race([answer, job.sleep(`day ${day}`, 3_000)])) return day;
        return "never";
      });
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(7_000);
      await bed.jobs.post(id, "yes");
      expect(await bed.jobs.result(id)).toBe(2);
    })(),
  );

  it(
    "gives different messages to two receives that are raced again together",
    withQueue(async (bed) => {
      bed.work(async (job) => {
        const both = Promise.all([job.receive("a"), job.receive("b")]);
        await Promise.race([both, job.sleep("first", 500)]);
        return await Promise.race([both, job.sleep("second", 9_000)]);
      });
      const { id } = await bed.jobs.add(null);
      for (const text of ["one", "two"]) {
        await bed.cluster.advance(2_000);
        await bed.jobs.post(id, text);
      }
      expect(await bed.jobs.result(id)).toEqual(["one", "two"]);
    }),
  );

  it(
    "interrupts a series of steps",
    withQueue(async (bed) => {
      const steps = async (job: Job<unknown>) => {
        for (const at of numbers(9)) await job.step(`s${at}`, () => bed.cluster.advance(1_000));
      };
      bed.work((job) => Promise.race([job.receive("stop"), steps(job)]));
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(3_500);
      await bed.jobs.post(id, "stopped");
      expect(await bed.jobs.result(id, { timeoutMs: 2_500 })).toBe("stopped");
    }),
  );
});

describe("a graceful cancellation", () => {
  it("throws once, at the same place in every run, and then removes the job", async () => {
    const { jobs, until, keys, warnings } = await testQueue();
    const undone: unknown[] = [];
    jobs.work(async (job) => {
      void job.waitFor("listener").then(String);
      try {
        await job.waitFor("paid");
      } catch (error) {
        await job.waitFor("confirmed");
        await job.step("undo", () => undone.push(error));
        throw error;
      }
    });
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    for (const isFirst of [true, false]) {
      expect(await jobs.cancel(id, { graceful: true })).toBe(isFirst);
      expect((await until(id, "delayed")).waitingFor).toEqual([
        { kind: "signal", name: "confirmed" },
      ]);
    }
    for (const name of ["paid", "confirmed"]) await jobs.send(id, name);
    await expect(jobs.result(id)).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
    expect([undone, await keys(), warnings]).toEqual([[expect.any(JobCanceledError)], [], []]);
  });

  it.each([true, false])(
    "is thrown by the step that it has aborted (which returns: %s)",
    async (succeeds) => {
      const { jobs } = await testQueue();
      const started = gate();
      const charge = async ({ signal }: { signal: AbortSignal }) => {
        started.open();
        await once(signal, "abort");
        if (!succeeds) throw new Error("aborted");
        return "charged";
      };
      jobs.work(async (job) => [
        await job.step("charge", charge, { attempts: 3 }).catch(({ name }) => name),
        await job.step("next", () => "ran").catch(({ name }) => name),
      ]);
      const { id } = await jobs.add(null);
      await started.opened;
      await jobs.cancel(id, { graceful: true });
      expect(await jobs.result(id)).toEqual(["JobCanceledError", "ran"]);
    },
  );

  it(
    "reaches children, which undo their work although their parent has ended",
    withQueue(async (bed) => {
      const undone: unknown[] = [];
      const handler = async (job: Job<unknown>) => {
        if (job.data === "plain") return await once(job.signal, "abort");
        const kids = ["waiting", "running", "plain"].map((data) => ({ data }));
        try {
          if (job.data === "running") await job.step("book", () => bed.cluster.advance(3_000));
          return await (job.data === "parent" ? job.children("all", "q", kids) : job.waitFor("go"));
        } finally {
          await job.step("undo", () => undone.push(job.data));
        }
      };
      bed.work(handler, { concurrency: 4 });
      const { id } = await bed.jobs.add("parent");
      await bed.cluster.advance(1_000);
      await bed.jobs.cancel(id, { graceful: true });
      await bed.drained(5_000);
      expect(undone.sort()).toEqual(["parent", "running", "waiting"]);
      expect((await bed.keys()).filter((key) => !key.startsWith("live/"))).toEqual([]);
    }),
  );

  it(
    "does not lose the steps with which the handler is already undoing its work",
    withQueue(async (bed) => {
      const done: string[] = [];
      const handler = async (job: Job<unknown>) => {
        await job.step("ship", () => Promise.reject("no"), { attempts: 1 }).catch(String);
        await job.step("refund", ({ attempt }) =>
          attempt > 1 ? done.push("refund") : Promise.reject("no"),
        );
        await job.step("restock", () => done.push("restock"));
      };
      bed.work(handler, { stepDefaults: { attempts: 2, backoff: { fixedMs: 2_000 } } });
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(1_000);
      await bed.jobs.cancel(id, { graceful: true });
      await expect(bed.jobs.result(id)).rejects.toThrow("may not have finished undoing");
      expect(done).toEqual(["refund"]);
      await bed.jobs.retry(id);
      expect([await bed.jobs.result(id), done]).toEqual([undefined, ["refund", "restock"]]);
    }),
  );

  it("passes over a step that a deploy has added, and a function that is not awaited yet", async () => {
    const { jobs, until } = await testQueue();
    let isDeployed = false;
    jobs.work(async (job) => {
      if (isDeployed) await job.step("new", () => 0);
      const [first, second] = ["a", "b"].map(async (name) => await job.waitFor(name));
      return await first!.then(() => second).catch(({ name }) => name);
    });
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    isDeployed = true;
    await jobs.cancel(id, { graceful: true });
    expect(await jobs.result(id)).toBe("JobCanceledError");
  });

  it("removes a job that has not started", async () => {
    const { jobs, keys } = await testQueue();
    const { id } = await jobs.add(null);
    await jobs.post(id, "early");
    expect([await jobs.cancel(id, { graceful: true }), await keys()]).toEqual([true, []]);
  });
});
