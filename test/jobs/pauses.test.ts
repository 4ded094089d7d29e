import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { beforeEach, describe, expect, it, vi } from "vitest";
import type { EngineClient } from "../../src/client/index.ts";
import { acquireLock, transact, tryLock, withLock } from "../../src/coordination/index.ts";
import { type Job, queue } from "../../src/jobs/index.ts";
import { gate, testQueue } from "./engine-bed.ts";
import {
  forever,
  numbers,
  type QueueBed,
  skewedClient,
  withQueue,
  withWarnings,
} from "./queue-bed.ts";

const dayMs = 86_400_000;

beforeEach(() => {
  const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  return () => warnings.mockRestore();
});

describe("a pause that has come too early", () => {
  const asking = (bed: QueueBed) => (job: Job<unknown>) => {
    const ask = () => job.step("ask", () => bed.jobs.send(job.id, "answer", "yes"));
    return Promise.all([job.waitFor("answer"), bed.cluster.advance(4_000).then(ask)]);
  };

  it(
    "costs one restart and no attempt",
    withQueue(async (bed) => {
      const worker = bed.work(asking(bed));
      const { id } = await bed.jobs.add(null, { attempts: 1 });
      expect(await bed.jobs.result(id, { timeoutMs: 11_000 })).toEqual(["yes", true]);
      expect(worker.stats.claimed).toBe(2);
    }),
  );

  it(
    "ends although its worker has died",
    withQueue(async (bed) => {
      const { client } = bed.work(asking(bed));
      const { id } = await bed.jobs.add(null, { attempts: 1 });
      await bed.cluster.advance(3_500);
      await client.close();
      bed.work(asking(bed));
      expect(await bed.jobs.result(id, { timeoutMs: 30_000 })).toEqual(["yes", true]);
    }),
  );

  it(
    "is not suspected of a job that has slept for a while",
    withQueue(async (bed) => {
      const first = bed.work((job) => job.sleep("nap", dayMs));
      await bed.jobs.add(null);
      await bed.cluster.advance(3_000);
      await first.close();
      const second = bed.work((job) => job.sleep("nap", dayMs));
      await bed.cluster.advance(3_000);
      expect([first.stats.claimed, second.stats.claimed]).toEqual([1, 0]);
    }),
  );

  it(
    "does not repeat forever for a handler that reacts to the abort of its signal",
    withQueue(async (bed) => {
      const worker = bed.work((job) => Promise.race([job.waitFor("a"), once(job.signal, "abort")]));
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(20_000);
      expect([(await bed.jobs.get(id))!.state, worker.stats.claimed]).toEqual(["delayed", 3]);
    }),
  );
});

describe("a wait where the job cannot pause", () => {
  type Enclose = (
    client: EngineClient,
    job: Job<unknown>,
    work: () => Promise<void>,
  ) => Promise<void>;
  it.each<[string, Enclose]>([
    ["while it holds a lock", (client, _, work) => withLock(client, "l", work)],
    ["while it holds a transaction", (client, _, work) => transact(client, work)],
    [
      "while it holds a lock",
      (client, _, work) =>
        withLock(
          client,
          "l",
          () => new Promise((...ends) => void setImmediate(() => work().then(...ends))),
        ),
    ],
    [
      "while it holds a lock",
      async (client, _, work) => {
        await using _lock = await acquireLock(client, "l");
        await work();
      },
    ],
  ])("keeps the slot if it is short, and otherwise fails: %s", async (where, enclose) => {
    const { jobs, client, onError } = await testQueue();
    const handler = (job: Job<number>) =>
      enclose(client, job, async () => {
        await client.put("other", "work");
        await job.sleep("nap", job.data);
      });
    const worker = jobs.work(handler, { onError });
    await jobs.result((await jobs.add(20)).id);
    await expect(jobs.result((await jobs.add(dayMs)).id)).rejects.toThrow(`cannot pause ${where}`);
    await using lock = await tryLock(client, "l");
    expect([lock?.isHeld, worker.stats.claimed]).toEqual([true, 2]);
  });

  it(
    "keeps the slot inside a step however long it is, and warns",
    withWarnings(async (bed, warnings) => {
      const worker = bed.work((job) =>
        job.step("outer", async () => {
          await job.sleep("nap", 60_000);
          return await job.child("inner", "kids", 2);
        }),
      );
      queue<number>(bed.client, "kids").work(({ data }) => 2 * data);
      expect(await bed.jobs.result((await bed.jobs.add(null)).id)).toBe(4);
      expect(worker.stats.claimed).toBe(1);
      expect(warnings).toEqual(
        ["nap", "inner"].map((name) => expect.stringMatching(`${name}.* keeps its slot`)),
      );
    }),
  );

  it(
    "keeps the handler alive through a short backoff, so that it gives a permit back",
    withQueue(async (bed) => {
      let permits = 1;
      const flaky = ({ attempt }: { attempt: number }) =>
        attempt < 3 ? Promise.reject(new Error("503")) : "done";
      const worker = bed.work(async (job) => {
        permits -= 1;
        return await job.step("call", flaky, { attempts: 3 }).finally(() => permits++);
      });
      const { id } = await bed.jobs.add(null, { backoff: { fixedMs: 5_000 }, timeoutMs: 1_000 });
      expect([await bed.jobs.result(id), permits, worker.stats.claimed]).toEqual(["done", 1, 1]);
    }),
  );

  it.each(["another step fails", "a deadline wins", "the job is canceled"])(
    "gives a permit back if %s during a step's backoff",
    (how) =>
      withQueue(async (bed) => {
        let permits = 1;
        const down = () => Promise.reject(new Error("503"));
        bed.work((job) => {
          const pooled = async () => {
            permits -= 1;
            try {
              await job.step("call", down, { attempts: 3, backoff: { fixedMs: 4_000 } });
            } finally {
              permits += 1;
            }
          };
          if (how === "a deadline wins") return Promise.race([pooled(), job.sleep("late", 500)]);
          if (how === "the job is canceled") return pooled();
          const other = job.step("other", () => bed.cluster.advance(500).then(down));
          // Nothing handles the rejection of this function, which must not end the process.
          void pooled();
          return other;
        });
        const { id } = await bed.jobs.add(null, { attempts: 1 });
        await bed.cluster.advance(300);
        expect(permits).toBe(0);
        if (how === "the job is canceled") await bed.jobs.cancel(id);
        await bed.cluster.advance(6_000);
        expect(permits).toBe(1);
      })(),
  );

  it(
    "warns if a replay makes no call for long",
    withWarnings(async (bed, warnings) => {
      let runs = 0;
      bed.work((job) => (++runs === 1 ? job.sleep("nap", 100) : bed.cluster.advance(11_000)));
      await bed.jobs.result((await bed.jobs.add(null)).id);
      expect(warnings).toEqual([expect.stringContaining("has reached no step in 10000 ms")]);
    }),
  );

  it(
    "releases a lock that another branch held when the job paused",
    withQueue(async (bed) => {
      const locked = async (job: Job<unknown>) => {
        await bed.cluster.advance(100);
        return await job.step("work", () => "done");
      };
      bed.work((job) =>
        Promise.race([job.waitFor("stop"), withLock(bed.client, "l", () => locked(job))]),
      );
      expect(await bed.jobs.result((await bed.jobs.add(null)).id, { timeoutMs: 5_000 })).toBe(
        "done",
      );
    }),
  );
});

describe("a paused job", () => {
  it("leaves nothing in the async context of the next, whose steps keep their own", async () => {
    const { jobs } = await testQueue();
    const tenant = new AsyncLocalStorage<string>();
    const [, next] = await jobs.addMany([{ data: "acme" }, { data: null }]);
    jobs.work(async (job) => {
      if (job.data === null)
        return [
          tenant.getStore(),
          await tenant.run("own", () => job.step("a", () => tenant.getStore())),
        ];
      tenant.enterWith(job.data);
      return await job.sleep("nap", dayMs);
    });
    expect(await jobs.result(next!.id).finally(() => tenant.disable())).toEqual([null, "own"]);
  });

  it("resumes before newer jobs of its priority, at any signal", async () => {
    const { jobs, until } = await testQueue();
    const order: string[] = [];
    let signal = "old name";
    jobs.work(async (job) => order.push(job.data ?? (await job.waitFor(signal))));
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    await jobs.pause();
    const [newer] = await jobs.addMany([{ data: "newer" }, { data: "urgent", priority: -1 }]);
    signal = "new name";
    await jobs.send(id, signal, "paused");
    await jobs.resume();
    await jobs.result(newer!.id);
    expect(order).toEqual(["urgent", "paused", "newer"]);
  });

  it("is woken with the same number of changes, however many waits it has", async () => {
    const { jobs, client, until } = await testQueue();
    jobs.work((job) => Promise.all(numbers(job.data).map((at) => job.waitFor(`vote ${at}`))));
    const changed: number[] = [];
    for (const count of [3, 300]) {
      const { id } = await jobs.add(count);
      await until(id, "delayed");
      const { revision } = await client.range("any");
      await jobs.send(id, "vote 1");
      await until(id, "delayed");
      const { entries } = await client.range({ prefix: "_coordination/jobs/q/step/" });
      changed.push(entries.filter(({ modRevision }) => modRevision > revision).length);
    }
    expect(changed).toEqual([2, 2]);
  });

  it("does not check the arguments of a wait again, and takes a past time as over", async () => {
    const { jobs, engine, until } = await testQueue();
    const dates = [new Date(Date.now() + dayMs).toISOString(), "invalid"];
    jobs.work(async (job) => {
      await job.sleepUntil("launch", dates.shift()!);
      return [await job.sleep("past", -5), await job.waitFor("late", { timeoutMs: -5 })];
    });
    const dueAt = Date.parse(dates[0]!);
    const { id } = await jobs.add(null);
    expect((await until(id, "delayed")).runAt).toBe(dueAt);
    await engine.skipTime(dayMs);
    expect(await jobs.result(id)).toEqual([null, null]);
  });

  it(
    "gives a race to the signal that was stored first, whatever its sender's clock says",
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(null);
      await queue(skewedClient(bed.cluster, dayMs), "q").send(id, "b", "first");
      await bed.jobs.send(id, "a", "second");
      bed.work((job) => Promise.race([job.waitFor("a"), job.waitFor("b")]));
      expect(await bed.jobs.result(id)).toBe("first");
    }),
  );

  it.for([
    { rival: "a later signal", sleepMs: 0, skewMs: 0 },
    { rival: "a later message", sleepMs: 0, skewMs: 0 },
    { rival: "a signal from a slow clock", sleepMs: 2_000, skewMs: -dayMs },
    { rival: "a stored signal from a fast clock", sleepMs: 0, skewMs: 5_000 },
  ])("keeps a sleep ahead of $rival if the worker dies at once", ({ rival, sleepMs, skewMs }) =>
    withQueue(async (bed) => {
      const isMessage = rival.includes("message");
      const sender = queue(skewedClient(bed.cluster, skewMs), "q");
      const winners: unknown[] = [];
      const race = async (job: Job<unknown>) => {
        const late = isMessage ? job.receive("late") : job.waitFor("late");
        winners.push(await Promise.race([late, job.sleep("limit", sleepMs)]));
      };
      const { id } = await bed.jobs.add(null);
      const send = () => (isMessage ? sender.post(id, "late") : sender.send(id, "late", "late"));
      if (skewMs > 0) await send();
      const dying = bed.work(async (job) => {
        await race(job);
        await Promise.all([dying.client.close(), forever()]);
      });
      await bed.cluster.until(() => winners.length > 0, 10_000);
      if (skewMs <= 0) await send();
      await bed.cluster.advance(10_000);
      bed.work(race);
      await bed.jobs.result(id, { timeoutMs: 60_000 });
      expect(winners).toEqual([undefined, undefined]);
    })(),
  );

  it(
    "keeps the winner of a race if a deploy removes the step before it",
    withQueue(async (bed) => {
      let isDeployed = false;
      bed.work(async (job) => {
        if (!isDeployed) await job.step("old", () => undefined);
        const late = bed.cluster.advance(10).then(() => job.step("work", () => "in time"));
        return [await Promise.race([late, job.sleep("limit", 1_000)]), await job.waitFor("go")];
      });
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(3_000);
      isDeployed = true;
      await bed.jobs.send(id, "go");
      expect(await bed.jobs.result(id)).toEqual(["in time", null]);
    }),
  );

  it.each(["slow work", "a new step", "a removed step"])(
    "keeps the winner of a race despite %s",
    (change) =>
      withQueue(async (bed) => {
        let isReplay = false;
        const branch = async (job: Job<unknown>) => {
          if (change === "slow work") await bed.cluster.advance(isReplay ? 3_000 : 10);
          if (change === "a new step" && isReplay)
            await job.step("new", () => bed.cluster.advance(3_000));
          if (change === "a removed step" && !isReplay) await job.step("old", () => undefined);
          return await job.step("work", () => "in time");
        };
        bed.work(async (job) => [
          await Promise.race([branch(job), job.sleep("limit", 1_000)]),
          await job.waitFor("go"),
        ]);
        const { id } = await bed.jobs.add(null);
        await bed.cluster.advance(4_000);
        isReplay = true;
        await bed.jobs.send(id, "go");
        expect(await bed.jobs.result(id, { timeoutMs: 4_000 })).toEqual(["in time", null]);
      })(),
  );
});

it.each(["signal", "message", "child", "cancellation"])(
  "misses no %s that comes just as its job pauses",
  (kind) =>
    withQueue(async (bed) => {
      const { jobs, cluster } = bed;
      queue<number>(bed.client, "kids").work(({ data }) => cluster.advance(data));
      const started = new Set<string>();
      const act = (id: string) =>
        kind === "signal"
          ? jobs.send(id, "a")
          : kind === "message"
            ? jobs.post(id)
            : jobs.cancel(id, { graceful: true });
      const { client } = bed.work(async (job) => {
        if (kind === "child") return await job.child("a", "kids", job.data);
        if (!started.has(job.id)) void cluster.advance(Number(job.data)).then(() => act(job.id));
        started.add(job.id);
        return await (kind === "message" ? job.receive("a") : job.waitFor("a")).catch(String);
      });
      // Slow responses widen the gaps between the worker's reads and its commit.
      for (const method of ["range", "getMulti"] as const) {
        const read = client[method].bind(client) as (...given: unknown[]) => Promise<never>;
        client[method] = (...given: unknown[]) => read(...given).finally(() => cluster.advance(30));
      }
      for (const at of numbers(10))
        await jobs.result((await jobs.add(12 * at, { backoff: { fixedMs: 0 } })).id, {
          timeoutMs: 1_500,
        });
      expect((await jobs.counts()).completed).toBe(10);
    })(),
);

it("hands a job back before its next step when the worker closes", async () => {
  const { jobs } = await testQueue();
  const [started, closing] = [gate(), gate()];
  const ran: string[] = [];
  const handler = (worker: string) => async (job: Job<unknown>) => {
    for (const name of ["a", "b"]) {
      await job.step(name, () => {
        ran.push(`${worker} ${name}`);
        started.open();
        return closing.opened;
      });
    }
  };
  const old = jobs.work(handler("old"));
  const { id } = await jobs.add(null, { attempts: 1 });
  await started.opened;
  await Promise.all([old.close(), closing.open()]);
  jobs.work(handler("new"));
  await jobs.result(id);
  expect(ran).toEqual(["old a", "new b"]);
});

describe("checkReplay", () => {
  it.each<[string, (job: Job<unknown>, run: number) => unknown]>([
    ['it reached "2"', (job, run) => job.step(String(run), () => 0)],
    ['it did not reach "a"', (job, run) => run === 1 && job.step("a", () => 0)],
    [
      'it reached "1"',
      (job, run) => Promise.all(numbers(run).map((at) => job.step(`${at}`, () => 0))),
    ],
    ['it did not reach "1"', (job, run) => job.sleep(String(run), 500)],
    ["the data differs", (job, run) => job.data === null && job.child("a", "q", run)],
  ])("fails a job because %s", (reason, handler) =>
    withQueue(async (bed) => {
      let runs = 0;
      bed.work((job) => Promise.allSettled([handler(job, ++runs)]), { checkReplay: true });
      await expect(bed.jobs.result((await bed.jobs.add(null)).id)).rejects.toThrow(reason);
    })(),
  );

  it("starts a correct handler again after every step, and runs each step once", async () => {
    const { jobs } = await testQueue();
    let [runs, steps] = [0, 0];
    const handler = async (job: Job<string[]>) => {
      runs += 1;
      while (job.data.length > 0) await job.step(job.data.pop()!, () => ++steps);
    };
    jobs.work(handler, { checkReplay: true });
    await jobs.result((await jobs.add(["a", "b", "c"], { attempts: 1 })).id);
    expect([runs, steps]).toEqual([4, 3]);
  });
});
