import { describe, expect, it } from "vitest";
import { withLock } from "../../src/coordination/index.ts";
import {
  type Job,
  PermanentFailure,
  queue,
  RetryLater,
  type StepOptions,
} from "../../src/jobs/index.ts";
import { fillStore, testQueue } from "./engine-bed.ts";
import { forever, type QueueBed, withQueue } from "./queue-bed.ts";

const quickly = { backoff: { fixedMs: 10 } };
const dayMs = 86_400_000;
const fail = (message = "503"): never => {
  throw new Error(message);
};
const refuse = (): never => {
  throw new PermanentFailure("out of stock");
};

/** Steps with `undo` that log their effects. */
function shop() {
  const log: string[] = [];
  const keys: string[] = [];
  const step = (
    job: Job<unknown>,
    name: string,
    then?: () => unknown,
    undo?: () => unknown,
    options?: StepOptions<unknown>,
  ) =>
    job.step(
      name,
      async ({ idempotencyKey }) => {
        log.push(name);
        keys.push(idempotencyKey);
        await then?.();
        return `${name} id`;
      },
      {
        ...options,
        async undo(result, { idempotencyKey }) {
          keys.push(idempotencyKey);
          await undo?.();
          log.push(`undo ${result}`);
        },
      },
    );
  return { log, keys, step };
}

async function failed(bed: QueueBed, id: string) {
  await expect(bed.jobs.result(id)).rejects.toThrow("failed");
  return (await bed.jobs.inspect(id))!;
}

describe("a job with undo", () => {
  it(
    "undoes nothing between its attempts, or if it completes",
    withQueue(async (bed) => {
      const { log, step } = shop();
      bed.work(async (job) => {
        await step(job, "charge");
        await step(job, "ship", () => job.attempt === 1 && fail());
      });
      const { id } = await bed.jobs.add(null);
      await bed.jobs.result(id);
      expect(log).toEqual(["charge", "ship", "ship"]);
      expect(await bed.jobs.get(id)).not.toHaveProperty("undo");
    }),
  );

  it(
    "undoes its steps newest first after its last attempt, and fails only then",
    withQueue(async (bed) => {
      const { log, keys, step } = shop();
      const states: unknown[] = [];
      const look = async () => states.push(await bed.jobs.get("a"));
      bed.work(
        async (job) => {
          await step(job, "charge", undefined, look);
          await job.sleep("nap", 100);
          await step(job, "ship", fail);
        },
        {
          onFailed: (tx, _, error) => tx.put("failed", `${log.length} ${(error as Error).message}`),
        },
      );
      await bed.jobs.add(null, { id: "a", attempts: 2 });
      const job = await failed(bed, "a");
      expect(log).toEqual(["charge", "ship", "ship", "undo undefined", "undo charge id"]);
      expect(new Set(keys).size).toBe(4);
      expect(states).toMatchObject([{ state: "active", attempts: 2, undo: { state: "running" } }]);
      expect(job).toMatchObject({
        attempts: 2,
        error: { message: "503", step: "ship" },
        undo: { state: "done" },
      });
      expect(job.reason!.message).toContain("Its steps have been undone.");
      expect(job.steps.filter(({ isUndo }) => isUndo)).toMatchObject([
        { name: "undo ship", state: "done" },
        { name: "undo charge", state: "done" },
      ]);
      expect([await bed.client.getString("failed"), bed.failures.length]).toEqual(["5 503", 2]);
    }),
  );

  it(
    "gives an undo the step's key, the handler's variables and a transaction",
    withQueue(async (bed) => {
      bed.work(async (job) => {
        const key: string = await job.step("charge", ({ idempotencyKey }) => idempotencyKey, {
          undo: (_, { stepIdempotencyKey }) =>
            job.onComplete((tx) => tx.put("same", `${key === stepIdempotencyKey}`)),
        });
        job.onComplete((tx) => tx.put("completed", ""));
        await job.waitFor("never");
      });
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(100);
      await bed.jobs.cancel(id);
      await bed.drained();
      expect([await bed.client.getString("same"), await bed.client.get("completed")]).toEqual([
        "true",
        undefined,
      ]);
    }),
  );

  it(
    "undoes a step whose worker has died in it, and continues after a kill in an undo",
    withQueue(async (bed) => {
      const { log, step } = shop();
      let kills = 2;
      const start = () => {
        const die = () => kills-- > 0 && worker.client.close().then(start).then(forever);
        const worker = bed.work(
          async (job) => {
            await step(job, "reserve", undefined, die);
            await step(job, "charge", die);
          },
          { ttlMs: 1_000, onFailed: (tx) => tx.put("failed", String(log.length)) },
        );
      };
      start();
      const job = await failed(bed, (await bed.jobs.add(null, { attempts: 1 })).id);
      expect(log).toEqual(["reserve", "charge", "undo undefined", "undo reserve id"]);
      expect(job.steps.at(-1)).toMatchObject({ name: "undo reserve", attempts: 2 });
      expect(await bed.client.getString("failed")).toBe("4");
    }),
  );

  it(
    "keeps the backoff of its undo, and its own error, when its deadline passes",
    withQueue(async (bed) => {
      const { step } = shop();
      const undoneMs: number[] = [];
      bed.work(async (job) => {
        const undo = () => undoneMs.push(bed.now) === 1 && fail();
        await step(job, "charge", undefined, undo, { backoff: { fixedMs: 20_000 } });
        refuse();
      });
      const deadline = new Date(bed.cluster.clock.wallMs() + 5_000);
      const job = await failed(bed, (await bed.jobs.add(null, { deadline })).id);
      expect(job.error?.message).toBe("out of stock");
      expect(undoneMs[1]! - undoneMs[0]!).toBeGreaterThanOrEqual(20_000);
    }),
  );

  it(
    "waits for the step that has timed out, and gives each undo the job's whole timeout",
    withQueue(async (bed) => {
      const { log, step } = shop();
      const slow = () => bed.cluster.advance(700);
      bed.work(async (job) => {
        await step(job, "charge", undefined, slow);
        await step(
          job,
          "ship",
          () => bed.cluster.advance(3_000).then(() => log.push("shipped")),
          slow,
        );
      });
      await failed(bed, (await bed.jobs.add(null, { attempts: 1, timeoutMs: 1_000 })).id);
      expect(log).toEqual(["charge", "ship", "shipped", "undo undefined", "undo charge id"]);
      expect(bed.failures).toHaveLength(1);
    }),
  );

  it(
    "waits for a slow step beside the one that has failed",
    withQueue(async (bed) => {
      const { log, step } = shop();
      bed.work((job) =>
        Promise.all([
          step(job, "charge", () => bed.cluster.advance(45_000)),
          job.step("ship", refuse),
        ]),
      );
      await failed(bed, (await bed.jobs.add(null)).id);
      expect(log).toEqual(["charge", "undo charge id"]);
    }),
  );

  it(
    "is undone when it reaches stepsMax",
    withQueue(async (bed) => {
      const { log, step } = shop();
      await bed.jobs.configure({ stepsMax: 4 });
      bed.work(async (job) => {
        await step(job, "charge");
        for (;;) await job.step("poll", () => false).catch(() => log.push("caught"));
      });
      const { error, steps } = await failed(bed, (await bed.jobs.add(null)).id);
      expect(error!.message).toContain("the job has 4 steps");
      expect(steps.map(({ name }) => name)).toEqual([
        "charge",
        "poll",
        "poll:2",
        "poll:3",
        "undo charge",
      ]);
      expect(log).toEqual(["charge", "undo charge id"]);
    }),
  );

  it(
    "reaches the undo of a step in a catch block whose error was rethrown",
    withQueue(async (bed) => {
      const { log, step } = shop();
      bed.work(async (job) => {
        await job
          .step("ship", () => fail())
          .catch(async (error) => {
            await step(job, "voucher");
            throw error;
          });
      });
      await failed(bed, (await bed.jobs.add(null, { attempts: 1 })).id);
      expect(log).toEqual(["voucher", "undo voucher id"]);
    }),
  );

  it(
    "keeps the next job of its group waiting, and releases a lock and a permit before its undo needs them",
    withQueue(async (bed) => {
      const { log, step } = shop();
      let permits = 1;
      const locked = (work: () => unknown) => withLock(bed.client, "l", work);
      const handler = async (job: Job<unknown>) => {
        if (job.id === "b") return log.push(`next with ${permits} permit`);
        await step(job, "charge", undefined, () => locked(() => bed.cluster.advance(500)));
        permits -= 1;
        return await Promise.all([
          job.step("ship", () => bed.cluster.advance(200)).finally(() => permits++),
          locked(() => job.step("pack", () => bed.cluster.advance(200))),
        ]);
      };
      const dying = bed.work(handler, { ttlMs: 1_000 });
      await bed.jobs.addMany(["a", "b"].map((id) => ({ id, data: null, group: "g", attempts: 1 })));
      await bed.cluster.advance(100);
      await dying.client.close();
      bed.work(handler, { concurrency: 2 });
      await bed.jobs.result("b");
      expect(log).toEqual(["charge", "undo charge id", "next with 1 permit"]);
    }),
  );

  it(
    "undoes a branch that got further in its last attempt than the failure of another had let it before",
    withQueue(async (bed) => {
      const { log, step } = shop();
      const handler = (job: Job<unknown>) =>
        Promise.all([
          step(job, "flight", () => (job.attempt === 1 ? fail() : forever())),
          step(job, "hotel", () => bed.cluster.advance(50)).then(() => step(job, "car", forever)),
        ]);
      const dying = bed.work(handler, { ttlMs: 1_000 });
      const { id } = await bed.jobs.add(null, { attempts: 2, timeoutMs: 900, ...quickly });
      await bed.cluster.advance(400);
      await dying.client.close();
      bed.work(handler);
      expect((await failed(bed, id)).undo?.state).toBe("done");
      expect(log.slice(-4)).toEqual(["car", "undo undefined", "undo hotel id", "undo undefined"]);
    }),
  );

  it(
    "hands the rest of its undoing to the next worker at a deploy",
    withQueue(async (bed) => {
      const { log, step } = shop();
      const handler = async (job: Job<unknown>) => {
        await step(job, "charge");
        await step(job, "ship", refuse, () => bed.cluster.advance(500));
      };
      const old = bed.work(handler);
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(200);
      await old.close();
      expect(log).toEqual(["charge", "ship", "undo undefined"]);
      bed.work(handler);
      await failed(bed, id);
      expect([log.slice(3), bed.failures.length]).toEqual([["undo charge id"], 1]);
    }),
  );

  it("is undone in a full store", async () => {
    const { jobs, client, until } = await testQueue({ storeBytesMax: 4_000_000 });
    const { log, step } = shop();
    jobs.work(async (job) => {
      await step(job, "charge");
      await job.waitFor("never");
    });
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    await fillStore(client);
    await jobs.cancel(id);
    await expect(jobs.result(id)).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
    expect(log).toEqual(["charge", "undo charge id"]);
  });

  it.each<[string, (job: Job<unknown>) => Promise<unknown>, string]>([
    [
      "inside a step",
      (job) => job.step("outer", () => job.step("a", () => 1, { undo: () => 1 })),
      "give it to the outer step",
    ],
    [
      "that is not a function",
      (job) => job.step("a", () => 1, { undo: "refund" as never }),
      "undo must be a function",
    ],
    [
      "that calls a step",
      (job) => job.step("a", refuse, { undo: () => job.sleep("b", 1) }),
      "cannot call steps or waits",
    ],
  ])("refuses an undo %s", (_, handler, message) =>
    withQueue(async (bed) => {
      bed.work(handler);
      const { error, undo } = await failed(bed, (await bed.jobs.add(null)).id);
      expect((undo?.error ?? error)!.message).toContain(message);
    })(),
  );
});

describe("a canceled job with undo", () => {
  it.each([
    { when: "waiting for a signal", afterMs: 1_000, graceful: false },
    { when: "waiting for a signal", afterMs: 1_000, graceful: true },
    { when: "in its first step", afterMs: 100, graceful: false },
    { when: "in its first step", afterMs: 100, graceful: true },
  ])("is undone and removed if it is $when, with graceful $graceful", ({ afterMs, graceful }) =>
    withQueue(async (bed) => {
      const { log, step } = shop();
      const worker = bed.work(async (job) => {
        await step(
          job,
          "charge",
          () => bed.cluster.advance(500),
          () => bed.cluster.advance(500),
        );
        await job.waitFor("approved");
        await step(job, "ship");
      });
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(afterMs);
      expect(await bed.jobs.cancel(id, { graceful })).toBe(true);
      await bed.cluster.advance(450);
      expect([await bed.jobs.send(id, "approved"), await bed.jobs.cancel(id)]).toEqual([
        false,
        true,
      ]);
      await bed.drained();
      await worker.close();
      // A step stores no result once the job's signal has aborted.
      const undo = afterMs < 500 && !graceful ? "undo undefined" : "undo charge id";
      expect([log, bed.failures]).toEqual([["charge", undo], []]);
      expect((await bed.keys()).filter((key) => !key.startsWith("live/"))).toEqual([]);
    })(),
  );

  it(
    "waits for a worker, unless it is removed",
    withQueue(async (bed) => {
      const { log, step } = shop();
      const handler = (job: Job<unknown>) => step(job, job.id).then(() => job.sleep("nap", dayMs));
      const worker = bed.work(handler);
      await bed.jobs.addMany(["a", "b"].map((id) => ({ id, data: null })));
      await bed.cluster.advance(100);
      await worker.close();
      for (const id of ["a", "b"]) await bed.jobs.cancel(id);
      expect((await bed.jobs.inspect("a"))!.reason!.message).toBe(
        "The queue has no worker. It is undoing its steps.",
      );
      await bed.jobs.remove("b");
      bed.work(handler);
      await bed.drained();
      expect(log).toEqual(["a", "b", "undo a id"]);
    }),
  );

  it.each(["fails", "completes", "is canceled"])("is undone if its parent %s", (ending) =>
    withQueue(async (bed) => {
      const { log, step } = shop();
      const kids = queue(bed.client, "kids");
      kids.work((job) => step(job, "book").then(() => job.waitFor("confirmed")));
      bed.work(async (job) => {
        await Promise.race([job.child("hotel", kids, null), job.sleep("patience", 1_000)]);
        if (ending === "fails") refuse();
      });
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(500);
      if (ending === "is canceled") await bed.jobs.cancel(id);
      await bed.cluster.advance(2_000);
      expect([log, Object.values(await kids.counts())]).toEqual([
        ["book", "undo book id"],
        [0, 0, 0, 0, 0],
      ]);
    })(),
  );

  it(
    "starts over with new keys if its parent is retried, but only after its undoing",
    withQueue(async (bed) => {
      const { log, keys, step } = shop();
      const kids = queue(bed.client, "kids");
      kids.work((job) =>
        step(job, "book", undefined, () => bed.cluster.advance(3_000)).then(() =>
          job.sleep("nap", 2_000),
        ),
      );
      let isDown = true;
      bed.work((job) =>
        Promise.all([
          job.child("hotel", kids, null),
          job.step("car", () => bed.cluster.advance(500).then(() => isDown && refuse())),
        ]),
      );
      const { id } = await bed.jobs.add(null);
      await failed(bed, id);
      await bed.cluster.advance(500);
      isDown = false;
      await bed.jobs.retry(id);
      await bed.jobs.result(id);
      expect([log, new Set(keys).size]).toEqual([["book", "undo book id", "book"], 3]);
    }),
  );
});

describe("an undo that fails", () => {
  it(
    "has 20 attempts of its own, apart from RetryLater, with the step's backoff",
    withQueue(async (bed) => {
      const { log, step } = shop();
      const failing = (times: number) => () => {
        if (times === 10 && log.push("later") && times--) throw new RetryLater(10);
        if (times-- > 0) fail();
      };
      const [first, second] = [failing(20), failing(20)];
      bed.work(async (job) => {
        await step(job, "charge", undefined, first, quickly);
        await step(job, "ship", refuse, second, quickly);
      });
      const job = await failed(bed, (await bed.jobs.add(null, { backoff: { fixedMs: dayMs } })).id);
      expect(log.slice(2)).toEqual(["later", "undo undefined", "later", "undo charge id"]);
      expect(job.steps.slice(-2)).toMatchObject([{ attempts: 20 }, { attempts: 20 }]);
    }),
  );

  it(
    "stops the undoing, is reported and never trimmed, and continues after a retry",
    withQueue(async (bed) => {
      const { log, step } = shop();
      let isDown = true;
      await bed.jobs.configure({ keep: { failed: { count: 0, forMs: 0 } } });
      bed.work(async (job) => {
        await step(job, "reserve");
        await step(job, "charge", undefined, () => isDown && fail("bank is down"));
        await step(job, "ship");
        await job.waitFor("delivered");
      });
      const { id } = await bed.jobs.add(null, { backoff: { fixedMs: 1_000 } });
      await bed.cluster.advance(100);
      await bed.jobs.cancel(id);
      await bed.cluster.advance(1_500);
      expect((await bed.jobs.inspect(id))!.reason!.message).toContain(
        'attempt 2 of 20 failed with "Error: bank is down"',
      );
      await failed(bed, id);
      await bed.cluster.advance(10_000);
      const job = await failed(bed, id);
      expect(job).toMatchObject({
        error: { name: "JobCanceledError" },
        undo: {
          state: "failed",
          failures: 20,
          error: { step: "undo charge", message: "bank is down" },
        },
      });
      expect(job.steps.slice(-3).map(({ state }) => state)).toEqual(["done", "failed", "waiting"]);
      expect(await bed.jobs.status()).toMatchObject({
        failedUndos: 1,
        lastFailedAt: job.finishedAt,
      });
      await expect(bed.jobs.retry(id, { fromStep: "reserve" })).rejects.toThrow(
        "has not finished undoing",
      );

      isDown = false;
      expect(await bed.jobs.retryAll()).toBe(1);
      await expect(bed.jobs.result(id)).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
      expect(log.slice(3)).toEqual(["undo ship id", "undo charge id", "undo reserve id"]);
      expect(await bed.jobs.status()).not.toHaveProperty("failedUndos");
    }),
  );
});

describe("retry after an undoing", () => {
  it(
    "starts at the first undone step, with new keys for the steps that may have had an effect",
    withQueue(async (bed) => {
      const { log, keys, step } = shop();
      let isDown = true;
      bed.work(async (job) => {
        await job.step("load", () => log.push("load"));
        await step(job, "charge");
        await step(job, "ship", () => isDown && fail(), undefined, { attempts: 1 }).catch(
          async (error) => {
            await job.step("notify", () => log.push("notify"), { attempts: 1 });
            throw error;
          },
        );
      });
      const { id } = await bed.jobs.add(null);
      for (const isLast of [false, true]) {
        await failed(bed, id);
        isDown = !isLast;
        await bed.jobs.retry(id);
      }
      await bed.jobs.result(id);
      const round = ["charge", "ship", "notify", "undo undefined", "undo charge id"];
      expect(log).toEqual(["load", ...round, ...round, "charge", "ship"]);
      expect(new Set(keys).size).toBe(keys.length);
    }),
  );
});

describe("a deploy", () => {
  type Handler = (job: Job<unknown>, step: ReturnType<typeof shop>["step"]) => unknown;
  const saga: Handler = (job, step) => step(job, "charge").then(() => job.waitFor("approved"));

  it.each<[string, Handler, string]>([
    ["the option", (job) => job.step("charge", () => 1), "no longer has that option"],
    ["the step", () => "done", "the handler returns before it"],
    [
      "the way to the step",
      (job, step) => job.sleep("new", 1).then(() => saga(job, step)),
      'stops before it at "new"',
    ],
    [
      "a value on that way",
      (job, step) => job.step("new", () => ({ fee: 1 })).then(({ fee }) => fee && saga(job, step)),
      'the result of step "new" is needed',
    ],
  ])("that removes %s fails the undo, until the old code is back", (_, changed, message) =>
    withQueue(async (bed) => {
      const { log, step } = shop();
      let handler = saga;
      bed.work((job) => handler(job, step));
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(100);
      handler = changed;
      await bed.jobs.cancel(id);
      expect((await failed(bed, id)).undo).toMatchObject({
        state: "failed",
        failures: 1,
        error: { message: expect.stringContaining(message) },
      });
      handler = saga;
      await bed.jobs.retry(id);
      await bed.drained();
      expect(log).toEqual(["charge", "undo charge id"]);
    })(),
  );

  it(
    "that inserts a step ahead of an undo does not keep a paused job from being undone",
    withQueue(async (bed) => {
      const { log, step } = shop();
      let isNew = false;
      bed.work(async (job) => {
        if (isNew) await step(job, "check");
        await saga(job, step);
      });
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(100);
      isNew = true;
      await bed.jobs.cancel(id);
      await bed.drained();
      expect([log, await bed.jobs.get(id)]).toEqual([["charge", "undo charge id"], undefined]);
    }),
  );

  it(
    "that adds an undo covers the steps that have run already",
    withQueue(async (bed) => {
      const { log, step } = shop();
      const old = bed.work((job) =>
        job.step("charge", () => "old id").then(() => job.waitFor("go")),
      );
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(100);
      await old.close();
      bed.work((job) =>
        step(job, "charge")
          .then(() => job.waitFor("go"))
          .then(refuse),
      );
      await bed.jobs.send(id, "go");
      await failed(bed, id);
      expect(log).toEqual(["undo old id"]);
    }),
  );

  it(
    "stores a job with undo under a version that older releases refuse to read",
    withQueue(async (bed) => {
      const { log, step } = shop();
      bed.work((job) => saga(job, step));
      await bed.jobs.add(null, { id: "a" });
      await bed.cluster.advance(500);
      expect(log).toEqual(["charge"]);
      expect(JSON.parse((await bed.client.getString("_coordination/jobs/q/job/a"))!).version).toBe(
        3,
      );
    }),
  );
});
