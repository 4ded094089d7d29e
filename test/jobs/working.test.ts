import { describe, expect, it, vi } from "vitest";
import { EmbeddedEngine } from "../../src/index.ts";
import { type Job, PermanentFailure, queue } from "../../src/jobs/index.ts";
import { forever, numbers, withQueue } from "./queue-bed.ts";

describe("a worker", () => {
  it(
    "runs jobs by priority, then by age, even if an urgent one has only just been added",
    withQueue(async (bed) => {
      await bed.jobs.addMany([2, 0, 2, -1, 0].map((priority, at) => ({ data: at, priority })));
      const ran: unknown[] = [];
      const client = bed.cluster.client();
      // Without the watch's events, only the claim's own condition can notice the urgent job.
      const watch = client.watch.bind(client);
      client.watch = (_, options) =>
        watch({ prefix: "_coordination/jobs/q/live/worker/" }, options);
      queue(client, "q").work(async ({ data }) => {
        ran.push(data);
        if (data === 1) await bed.jobs.add("urgent", { priority: -5 });
      });
      await bed.drained();
      expect(ran).toEqual([3, 1, "urgent", 4, 0, 2]);
    }),
  );

  it(
    "claims a job that arrives on an idle queue without reading the queue",
    withQueue(async (bed) => {
      const { client } = bed.work(({ data }) => data);
      await bed.cluster.advance(2_000);
      const range = vi.spyOn(client, "range");
      expect(await bed.jobs.result((await bed.jobs.add(7)).id)).toBe(7);
      expect(range).not.toHaveBeenCalled();
    }),
  );

  it(
    "starts a delayed job on time, and never early",
    withQueue(async (bed) => {
      const late: number[] = [];
      bed.work(({ data }) => late.push(bed.cluster.clock.wallMs() - Number(data)));
      for (const delayMs of [15_000, 500, 3_000]) {
        const dueAt = Math.floor(bed.cluster.clock.wallMs()) + delayMs;
        await bed.jobs.add(dueAt, delayMs === 500 ? { runAt: new Date(dueAt) } : { delayMs });
      }
      await bed.drained();
      expect(late.map((ms) => ms >= 0 && ms < 200)).toEqual([true, true, true]);
    }),
  );

  it(
    "retries with backoff, keeps a dead letter, and runs it again on retry",
    withQueue(async (bed) => {
      const starts: number[] = [];
      bed.work(({ attempt }) => {
        if (starts.push(bed.now) <= 4) throw new RangeError(`attempt ${attempt}`);
        return { attempt };
      });
      const { id } = await bed.jobs.add(null, {
        attempts: 4,
        backoff: { firstMs: 2_000, maxMs: 4_000 },
      });
      await expect(bed.jobs.result(id)).rejects.toMatchObject({
        name: "JobFailedError",
        cause: { name: "RangeError", message: "attempt 4" },
      });
      for (const [at, maxMs] of [2_000, 4_000, 4_000].entries()) {
        expect(starts[at + 1]! - starts[at]!).toBeGreaterThanOrEqual(maxMs / 2);
        expect(starts[at + 1]! - starts[at]!).toBeLessThan(maxMs + 200);
      }
      expect([await bed.jobs.cancel(id), await bed.jobs.retry(id)]).toEqual([false, true]);
      expect(await bed.jobs.result(id)).toEqual({ attempt: 1 });
      expect(await bed.jobs.retry(id)).toBe(false);
      expect(bed.failures.map(({ job }) => job.attempt)).toEqual([1, 2, 3, 4]);
    }),
  );

  it(
    "does not retry a PermanentFailure, or a result that cannot be stored",
    withQueue(async (bed) => {
      const handlers = [
        () => Promise.reject(new PermanentFailure("é".repeat(100_000))),
        () => 1n,
        () => "x".repeat(1_100_000),
      ];
      bed.work(({ data }) => handlers[Number(data)]!());
      const added = await bed.jobs.addMany(numbers(3).map((data) => ({ data })));
      await bed.drained();
      const jobs = await Promise.all(added.map(({ id }) => bed.jobs.get(id)));
      expect(jobs.map((job) => [job?.state, job?.attempts, job?.error?.message])).toEqual([
        ["failed", 1, expect.stringMatching(/^é{100,500}…$/)],
        ["failed", 1, expect.stringMatching(/result cannot be stored as JSON/)],
        ["failed", 1, expect.stringMatching(/result or onComplete writes were refused/)],
      ]);
    }),
  );

  it(
    "warns about failures if there is no onError",
    withQueue(async (bed) => {
      using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
      bed.jobs.work(() => Promise.reject(new Error("\u001b[2Jbad")));
      await bed.jobs.add(1, { id: "a", attempts: 1 });
      await bed.drained();
      expect(warn.mock.calls[0]![0]).toBe(
        'queue "q": attempt 1 of 1 at job "a" failed: "\\u001b[2Jbad"',
      );
    }),
  );

  it(
    "says so if a job fails although it has attempts left",
    withQueue(async (bed) => {
      using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
      bed.jobs.work(() => Promise.reject(new PermanentFailure("bad")));
      await bed.jobs.add(1, { id: "a" });
      await bed.drained();
      expect(warn.mock.calls[0]![0]).toContain('attempt 1 of 5 at job "a" failed permanently');
    }),
  );

  it(
    "aborts an attempt that times out, and refuses its later writes",
    withQueue(async (bed) => {
      const attempts: Job<unknown>[] = [];
      bed.work((job) => (attempts.push(job) === 1 ? forever() : attempts[0]!.signal.reason.code));
      const { id } = await bed.jobs.add(1, { timeoutMs: 1_000 });
      expect(await bed.jobs.result(id)).toBe("WAIT_TIMEOUT");
      expect(attempts[1]!.token).toBeGreaterThan(attempts[0]!.token);
      expect(() => attempts[0]!.onComplete(() => undefined)).toThrow(/is over/);
    }),
  );

  it(
    "commits onComplete writes and follow-up jobs with the completion, and not after a failure",
    withQueue(async (bed) => {
      bed.work((job) => {
        job.onComplete(async (tx) => {
          tx.put("log", `${(await tx.getString("log")) ?? ""}${job.data}.${job.attempt} `);
          if (job.data === 1) await bed.jobs.add(2, { tx, group: "g" });
          if (job.attempt === 2 && job.data === 1) throw new Error("in the writes");
        });
        if (job.attempt === 1) throw new Error("in the handler");
      });
      await bed.jobs.add(1, { group: "g" });
      await bed.drained();
      expect(await bed.client.getString("log")).toBe("1.3 2.2 ");
    }),
  );

  it(
    "fails an attempt whose onComplete cannot add to a full queue, instead of blocking its slot",
    withQueue(async (bed) => {
      await bed.jobs.configure({ jobsMax: 1 });
      bed.work((job) => job.onComplete((tx) => bed.jobs.add(2, { tx })));
      const { id } = await bed.jobs.add(1, { attempts: 1 });
      await expect(bed.jobs.result(id, { timeoutMs: 500 })).rejects.toThrow(/jobsMax = 1/);
    }),
  );

  it(
    "cancels jobs in every open state, and a running one once its handler has ended",
    withQueue(async (bed) => {
      const ran: unknown[] = [];
      for (const id of ["next", "standby", "runs", "last"])
        await bed.jobs.add(id, { id, group: "g" });
      await bed.jobs.add("ready", { id: "ready" });
      await bed.jobs.add("delayed", { id: "delayed", delayMs: 1_000 });
      for (const id of ["standby", "next", "ready", "delayed"])
        expect(await bed.jobs.cancel(id)).toBe(true);
      const handler = async (job: Job<unknown>) => {
        ran.push(job.id);
        if (job.id === "last") return;
        job.onComplete((tx) => tx.put("written", ""));
        await new Promise((resolve) => job.signal.addEventListener("abort", resolve));
        await bed.cluster.advance(1_000);
        ran.push("ended");
      };
      bed.work(handler, { concurrency: 2 });
      await bed.cluster.until(() => ran.length > 0);
      const result = bed.jobs.result("runs").catch((error) => error.code);
      expect([await bed.jobs.cancel("runs"), await bed.jobs.cancel("unknown")]).toEqual([
        true,
        false,
      ]);
      await bed.drained();
      expect([ran, await result]).toEqual([["runs", "ended", "last"], "KEY_NOT_FOUND"]);
      expect(await bed.client.get("written")).toBeUndefined();
      await bed.jobs.remove("last");
      expect((await bed.keys()).filter((key) => !key.startsWith("live/"))).toEqual([]);
    }),
  );

  it(
    "trims finished jobs by count and by age",
    withQueue(async (bed) => {
      await bed.jobs.configure({ keep: { completed: { count: 3 }, failed: { forMs: 30_000 } } });
      await bed.jobs.addMany(numbers(40).map((data) => ({ data, attempts: 1 })));
      bed.work(({ data }) => (Number(data) < 5 ? Promise.reject(new Error("no")) : 0), {
        concurrency: 50,
      });
      await bed.drained();
      await bed.cluster.advance(3_000);
      expect(await bed.jobs.counts()).toMatchObject({ completed: 3, failed: 5 });
      expect((await bed.jobs.list("completed")).jobs.map(({ data }) => data)).toEqual([39, 38, 37]);
      await bed.cluster.advance(31_000);
      expect((await bed.keys()).filter((key) => !key.startsWith("live/"))).toHaveLength(3 * 3);
    }),
  );

  it(
    "sends nothing but lease renewals while it is idle",
    withQueue(async (bed) => {
      const { client } = bed.work(() => undefined);
      await bed.jobs.addMany([{ data: 1 }, { data: 2, delayMs: 3_600_000 }]);
      await bed.cluster.advance(30_000);
      const spies = (["query", "getMulti", "carry", "execute"] as const).map((name) =>
        vi.spyOn(client, name),
      );
      await bed.cluster.advance(120_000);
      const sent = spies.flatMap((spy) =>
        spy.mock.calls.map(([first]) => (first as { kind?: string }).kind),
      );
      expect(new Set(sent)).toEqual(new Set(["leaseKeepAlive"]));
    }),
  );

  it("works on a store that allows only small transactions", async () => {
    await using engine = await EmbeddedEngine.startInMemory({ txnOperationsMax: 128 });
    const jobs = queue(engine.client(), "q");
    await Promise.all(numbers(300).map((n) => jobs.add(n, { delayMs: n % 2 })));
    jobs.work(() => undefined, { concurrency: 100 });
    await expect.poll(() => jobs.counts()).toMatchObject({ completed: 300 });
  });
});

describe("closing a worker", () => {
  it(
    "waits for running jobs, and hands back the others without counting the attempt",
    withQueue(async (bed) => {
      const signals: AbortSignal[] = [];
      await bed.jobs.addMany(
        ["quick", "slow", "later"].map((id) => ({ id, data: id, attempts: 1 })),
      );
      const handler = ({ id, signal }: Job<unknown>) => {
        signals.push(signal);
        return id === "quick" ? bed.cluster.advance(500) : forever();
      };
      const worker = bed.work(handler, { concurrency: 2 });
      await bed.cluster.until(() => signals.length === 2);
      await worker.close({ timeoutMs: 2_000 });
      expect(signals.map(({ aborted }) => aborted)).toEqual([false, true]);
      expect((await bed.jobs.list("waiting")).jobs).toMatchObject([
        { id: "slow", attempts: 0 },
        { id: "later" },
      ]);
      expect([await worker.closed, bed.failures]).toEqual([undefined, []]);
      expect(await bed.keys()).not.toContainEqual(expect.stringContaining("worker/"));
    }),
  );

  it("is part of closing the engine", async () => {
    const engine = await EmbeddedEngine.startInMemory();
    const jobs = queue(engine.client(), "q");
    let closing: Promise<void> | undefined;
    const worker = jobs.work(async () => {
      closing = engine.close();
      await engine.client().get("the engine still serves the handler");
    });
    await jobs.addMany([{ data: 1 }, { data: 2 }]);
    await worker.closed;
    await closing;
    expect(worker.stats).toMatchObject({ claimed: 1, completed: 1 });
    expect(() => jobs.work(() => undefined)).toThrow(/closing/);
  });
});
