import { describe, expect, expectTypeOf, it, onTestFinished, vi } from "vitest";
import { type Job, PermanentFailure, RetryLater, StepFailedError } from "../../src/jobs/index.ts";
import { fillStore, testQueue } from "./engine-bed.ts";
import { forever, numbers, withQueue } from "./queue-bed.ts";

const dayMs = 86_400_000;
const quickly = { backoff: { fixedMs: 0 } };

/** A copy cannot get this class back, because of its private field. */
class Declined extends Error {
  readonly #id = 1;
  get id() {
    return this.#id;
  }

  override name = "Declined";
  readonly body = "x".repeat(9_000);
  readonly response = { status: 402, socket: new Map() };
}

/** Steps that log their calls, and fail as often as `failures` says. */
function services(failures: Record<string, number> = {}) {
  const calls: string[] = [];
  const keys: string[] = [];
  const step = (job: Job<unknown>, name: string, options?: { attempts: number }) =>
    job.step(
      name,
      ({ idempotencyKey }) => {
        calls.push(name);
        keys.push(idempotencyKey);
        if (failures[name]!-- > 0) throw new Declined(`no ${name}`);
        return name;
      },
      options,
    );
  return { calls, keys, step };
}

describe("a step with attempts", () => {
  it("backs off without a slot or an attempt of the job, and says so", async () => {
    const { jobs, until, engine } = await testQueue();
    const seen: number[] = [];
    const work = ({ attempt }: { attempt: number }) => {
      if (seen.push(attempt) === 2) throw new RetryLater(2 * dayMs, { pauseQueue: true });
      if (attempt === 1) throw new Error("503");
    };
    jobs.work((job) => job.step("call", work), { stepDefaults: { attempts: 2 } });
    const { id } = await jobs.add(null, { attempts: 1, backoff: { fixedMs: dayMs } });
    await until(id, "delayed");
    expect(await jobs.inspect(id)).toMatchObject({
      waitingFor: [{ kind: "sleep", isBackoff: true, name: "call" }],
      reason: { kind: "backoff", message: expect.stringContaining('failed with "Error: 503"') },
      steps: [{ name: "call", state: "waiting", error: { message: "503" } }],
    });
    expect(await jobs.runNow(id)).toBe(true);
    await engine.skipTime(dayMs);
    expect([seen, (await jobs.status())!.isPaused]).toEqual([[1, 2], true]);
    await engine.skipTime(dayMs);
    await jobs.result(id);
    expect(seen).toEqual([1, 2, 2]);
  });

  it("throws the same error in every run, which fails the job at once", async () => {
    const { jobs, onError, until } = await testQueue();
    const { calls, step } = services({ ship: 3 });
    const caught: StepFailedError[] = [];
    const handler = (job: Job<unknown>) =>
      step(job, "ship", { attempts: 3 }).catch(async (error) => {
        caught.push(error);
        await job.waitFor("go");
        throw error;
      });
    jobs.work(handler, { onError });
    const { id } = await jobs.add(null, quickly);
    await until(id, "delayed");
    await jobs.send(id, "go");
    expect(await until(id, "failed")).toMatchObject({
      attempts: 1,
      error: { name: "StepFailedError" },
    });
    const [first, second] = caught;
    expect([calls.length, second, second!.stack]).toEqual([3, first, first!.stack]);
    expect(first).toBeInstanceOf(StepFailedError);
    expect(first).toMatchObject({ step: "ship", attempts: 3, cause: { name: "Declined" } });
    expect({ ...(first!.cause as object) }).toEqual({ response: { status: 402 } });
  });

  it(
    "fails an attempt at its timeout, and gives up at a PermanentFailure",
    withQueue(async (bed) => {
      const signals: AbortSignal[] = [];
      const work = ({ signal }: { signal: AbortSignal }) =>
        signals.push(signal) === 1 ? forever() : Promise.reject(new PermanentFailure("never"));
      bed.work((job) => job.step("call", work, { attempts: 9, timeoutMs: 700, ...quickly }));
      await expect(bed.jobs.result((await bed.jobs.add(null)).id)).rejects.toThrow(
        "after 2 attempts: never",
      );
      expect(signals.map(({ reason }) => reason?.code)).toEqual(["WAIT_TIMEOUT", undefined]);
    }),
  );

  it("does not fall back to another step if only its result cannot be stored", async () => {
    const { jobs, onError } = await testQueue();
    jobs.work((job) => job.step("card", () => 1n, { attempts: 3 }).catch(() => "wallet"), {
      onError,
    });
    await expect(jobs.result((await jobs.add(null)).id)).rejects.toThrow(
      "cannot be stored as JSON",
    );
  });

  it("keeps its inner steps, and continues in a full store", async () => {
    const { jobs, client } = await testQueue({ storeBytesMax: 2 * 1024 * 1024 });
    const { calls, step } = services({ second: 1 });
    const { id } = await jobs.add(null, quickly);
    await fillStore(client);
    const inner = async (job: Job<unknown>) => [
      await step(job, "first"),
      await step(job, "second"),
    ];
    jobs.work((job) => job.step("outer", () => inner(job), { attempts: 2 }));
    expect(await jobs.result(id)).toEqual(["first", "second"]);
    expect(calls).toEqual(["first", "second", "second"]);
  });
});

describe("a step without attempts", () => {
  it("keeps a failure that the handler has caught, through pauses and attempts", async () => {
    const { jobs, onError, warnings } = await testQueue();
    const { calls, step } = services({ card: 1, wallet: 1 });
    const handler = async (job: Job<unknown>) => {
      const failure = await step(job, "card").catch((error) => error);
      if (job.attempt === 2) throw new Error("an outage");
      await step(job, "wallet");
      await job.sleep("cool-off", 20);
      return [failure.name, failure.message, failure.response.status];
    };
    jobs.work(handler, { onError });
    expect(await jobs.result((await jobs.add(null, quickly)).id)).toEqual([
      "Declined",
      "no card",
      402,
    ]);
    expect(calls).toEqual(["card", "wallet", "wallet"]);
    expect(warnings).toEqual([expect.stringContaining("does not run again")]);
  });

  it.each([
    { notifies: false, wrap: () => new Error("another") },
    { notifies: true, wrap: (error: unknown) => error },
    { notifies: true, wrap: (cause: unknown) => new Error("wrapped", { cause }) },
    { notifies: true, wrap: (error: unknown) => new Error(`quoted: ${(error as Error).message}`) },
  ])("runs again if its error leaves the handler (%#)", async ({ notifies, wrap }) => {
    const { jobs, onError, warnings } = await testQueue();
    const { step } = services({ card: 2 });
    const handler = (job: Job<unknown>) =>
      step(job, "card").catch(async (error) => {
        if (notifies) await step(job, "notify");
        throw wrap(error);
      });
    jobs.work(handler, { onError });
    expect(await jobs.result((await jobs.add(null, { attempts: 3, ...quickly })).id)).toBe("card");
    expect(warnings).toEqual(
      notifies
        ? [/will run again.*option undo/, /without reaching/].map((text) =>
            expect.stringMatching(text),
          )
        : [],
    );
  });

  it("runs again without using an attempt if its replayed error leaves the handler", async () => {
    const { jobs, client, until } = await testQueue();
    const { calls, step } = services({ a: 9, b: 1 });
    jobs.work(async (job) => {
      job.onComplete(async (tx) => tx.put("done", `${(await tx.getString("done")) ?? ""}x`));
      const results = [];
      for (const name of job.data.splice(0))
        results.push(
          await step(job, name).catch((e) => e instanceof Declined || Promise.reject(e)),
        );
      await job.waitFor("go");
      return results;
    });
    const { id } = await jobs.add(["a", "b"], { attempts: 1 });
    await until(id, "delayed");
    await jobs.send(id, "go");
    expect(await jobs.result(id)).toEqual([true, "b"]);
    expect([calls, await client.getString("done")]).toEqual([["a", "b", "a", "b"], "x"]);
  });

  it.each<[string, (error: Declined) => unknown]>([
    ["its class", (error) => error instanceof Declined],
    ["an instance in it", (error) => error.response.socket.size === 0],
  ])("keeps to its branch if the handler tests %s", async (_, isDeclined) => {
    const { jobs, until } = await testQueue();
    const { calls, step } = services({ card: 9 });
    jobs.work(async (job) => {
      await step(job, "card").catch((error) => step(job, isDeclined(error) ? "wallet" : "alarm"));
      await job.waitFor("go");
    });
    const { id } = await jobs.add(null, { attempts: 1 });
    await until(id, "delayed");
    await jobs.send(id, "go");
    await jobs.result(id);
    expect(calls).toEqual(["card", "wallet", "card"]);
  });

  it("keeps its failure if a deploy adds a step after it", async () => {
    const { jobs, until } = await testQueue();
    const { calls, step } = services({ card: 1 });
    const names = ["wallet"];
    jobs.work(async (job) => {
      await step(job, "card").catch((error) => error);
      for (const name of names) await step(job, name);
      await job.waitFor("go");
    });
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    names.unshift("log");
    await jobs.send(id, "go");
    await jobs.result(id);
    expect(calls).toEqual(["card", "wallet", "log"]);
  });

  it("fails the job after too many caught failures", async () => {
    const { jobs, onError } = await testQueue();
    const handler = async (job: Job<unknown>) => {
      const poll = (at: number) => job.step(`poll ${at}`, () => Promise.reject(0));
      for (const _ of numbers(51)) await Promise.allSettled(numbers(100).map(poll));
    };
    jobs.work(handler, { onError });
    await expect(jobs.result((await jobs.add(null)).id)).rejects.toThrow("caught 5000 failures");
  });
});

describe("retry", () => {
  it.each([
    { fromStep: ["flight", "hotel"], again: "flight,pay flight,hotel,pay hotel,car" },
    { fromStep: ["pay hotel"], again: "pay hotel,car" },
    { fromStep: [], again: "car" },
  ])("runs parallel and inner steps again from $fromStep", async ({ fromStep, again }) => {
    const { jobs, onError, until } = await testQueue();
    const { calls, step } = services({ car: 1 });
    const handler = async (job: Job<unknown>) => {
      const book = (name: string) =>
        job.step(name, async () => {
          await job.step(`find ${name}`, () => calls.push(name));
          await step(job, `pay ${name}`);
        });
      await Promise.all([book("flight"), book("hotel")]);
      await step(job, "car").catch((error) => step(job, "undo").then(() => Promise.reject(error)));
    };
    jobs.work(handler, { onError, stepDefaults: { attempts: 1 } });
    const { id } = await jobs.add(null);
    await until(id, "failed");
    calls.length = 0;
    await expect(jobs.retry(id, { fromStep: "flight" })).rejects.toThrow(
      'ran beside step "flight"',
    );
    await jobs.retry(id, { fromStep });
    await jobs.result(id);
    expect(calls.sort()).toEqual(again.split(",").sort());
  });

  it.each([false, true])(
    "runs failed children again (after a step with attempts: %s)",
    async (undoes) => {
      const { jobs, onError, until, warnings } = await testQueue();
      const { calls, step } = services({ bob: 1 });
      const handler = async (job: Job<string>) => {
        if (job.data) return await step(job, job.data, { attempts: 1 });
        const [, bob] = await job.children("all", jobs, [{ data: "ann" }, { data: "bob" }], {
          allSettled: true,
        });
        if (bob!.status === "fulfilled") return "done";
        await step(job, "after", undoes ? { attempts: 1 } : undefined);
        throw bob!.reason;
      };
      jobs.work(handler, { onError });
      const { id } = await jobs.add(null);
      await until(id, "failed");
      if (undoes) await expect(jobs.retry(id)).rejects.toThrow("may have undone");
      expect(warnings).toHaveLength(undoes ? 0 : 1);
      await jobs.retry(id, undoes ? { fromStep: "all" } : {});
      await jobs.result(id);
      expect(calls.slice(3)).toEqual(undoes ? ["ann", "bob"] : ["bob"]);
    },
  );

  it("clears the failure that ended the job and those beside it, but no earlier one", async () => {
    const { jobs, onError, until } = await testQueue();
    const { calls, step } = services({ card: 1, mail: 1, text: 1 });
    const handler = async (job: Job<unknown>) => {
      await step(job, "card").catch(() => step(job, "wallet"));
      await Promise.all([step(job, "mail"), step(job, "text")]);
    };
    jobs.work(handler, { onError, stepDefaults: { attempts: 1 } });
    const { id } = await jobs.add(null);
    await until(id, "failed");
    await jobs.retry(id);
    await jobs.result(id);
    expect(calls.join()).toBe("card,wallet,mail,text,mail,text");
  });

  it.each([false, true])(
    "does not take older steps for a reaction to a step that a deploy has added (refund: %s)",
    async (refunds) => {
      const { jobs, onError, until } = await testQueue();
      const { calls, step } = services({ audit: 1 });
      let isDeployed = false;
      const handler = async (job: Job<unknown>) => {
        if (isDeployed)
          await step(job, "audit").catch(async (error) => {
            if (refunds) await step(job, "refund");
            throw error;
          });
        await step(job, "check");
        await step(job, "charge");
        await job.waitFor("go");
      };
      jobs.work(handler, { onError, stepDefaults: { attempts: 1 } });
      const { id } = await jobs.add(null);
      await until(id, "delayed");
      isDeployed = true;
      await jobs.send(id, "go");
      await until(id, "failed");
      if (refunds) return await expect(jobs.retry(id)).rejects.toThrow('ran step "refund" after');
      await jobs.retry(id);
      await jobs.result(id);
      expect(calls.join()).toBe("check,charge,audit,audit");
    },
  );

  it(
    "adds a child again whose cancellation has reached a wait that a deploy has added",
    withQueue(async (bed) => {
      const { jobs, cluster } = bed;
      let phase = "old";
      bed.work(async (job) => {
        if (job.data === "leaf") return phase === "repaired" ? "done" : job.sleep("rest", dayMs);
        if (job.data === "child") {
          if (phase !== "old") await job.sleep("added", 50);
          return await job.child("leaf", jobs, "leaf");
        }
        const check = async () => {
          await job.waitFor("go");
          if (phase === "deployed") throw new PermanentFailure("broken");
        };
        return (await Promise.all([job.child("child", jobs, "child"), check()]))[0];
      });
      const { id } = await jobs.add("parent");
      await cluster.advance(10_000);
      phase = "deployed";
      await jobs.send(id, "go");
      await cluster.advance(10_000);
      expect(await jobs.counts()).toMatchObject({ failed: 1, delayed: 0 });
      phase = "repaired";
      await jobs.retry(id);
      expect(await jobs.result(id)).toBe("done");
    }),
  );

  it("needs fromStep after a refund, which renews the keys of the steps that may have been undone", async () => {
    const { jobs, onError, until } = await testQueue();
    const { calls, keys, step } = services({ ship: 1 });
    const handler = async (job: Job<unknown>) => {
      await step(job, "check");
      await step(job, "charge");
      const answers = [await job.waitFor("signal"), await job.receive("message")];
      await step(job, "ship").catch((error) =>
        step(job, "refund").then(() => Promise.reject(error)),
      );
      return answers;
    };
    jobs.work(handler, { onError, stepDefaults: { attempts: 1 } });
    const { id } = await jobs.add(null);
    await Promise.all([jobs.send(id, "signal", 1), jobs.post(id, 2), until(id, "failed")]);
    await expect(jobs.retry(id)).rejects.toThrow('ran step "refund" after step "ship" had failed');
    await expect(jobs.retry(id, { fromStep: "chrage" })).rejects.toThrow('has no step "chrage"');
    expect(await jobs.retryAll()).toBe(0);
    expect(await jobs.retry(id, { fromStep: "charge" })).toBe(true);
    expect(await jobs.result(id)).toEqual([1, 2]);
    expect(calls.join()).toBe("check,charge,ship,refund,charge,ship");
    expect(keys.map((key) => keys.indexOf(key))).toEqual([0, 1, 2, 3, 4, 5]);
  });
});

describe("a step's function", () => {
  it("gets another key when the job's id is used again in the same millisecond", async () => {
    vi.useFakeTimers({ toFake: ["Date"] });
    onTestFinished(() => void vi.useRealTimers());
    const { jobs } = await testQueue();
    const { keys, step } = services();
    jobs.work((job) => step(job, "charge"));
    for (const _ of numbers(4)) {
      await jobs.result((await jobs.add(null, { id: "same" })).id);
      await jobs.remove("same");
    }
    expect(new Set(keys).size).toBe(4);
  });

  it("keeps the default of its parameter, and may return what a handler may", async () => {
    const { jobs } = await testQueue();
    jobs.work(async (job) => {
      const lossy = await job.step("b", () => ({ at: new Date(0), all: [undefined] }), {
        attempts: 1,
      });
      expectTypeOf(lossy).toEqualTypeOf<{ at: string; all: null[] }>();
      const page = (limit = 10) => limit;
      const attempt = await job.step("rest", (...given) => given[0].attempt);
      return [await job.step("a", page), attempt, typeof lossy.at, lossy.all[0] === null];
    });
    expect(await jobs.result((await jobs.add(null)).id)).toEqual([10, 1, "string", true]);
  });
});

it.each(["job", "step", "onFailed"])("frees the slot of a hook that hangs: %s", (hook) =>
  withQueue(async (bed) => {
    const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    onTestFinished(() => warnings.mockRestore());
    const handler = (job: Job<unknown>) => {
      if (hook === "onFailed") throw new Error("failed");
      return hook === "job"
        ? job.onComplete(forever)
        : job.step("a", () => 1, { onComplete: forever });
    };
    bed.work(handler, hook === "onFailed" ? { onFailed: forever } : {});
    const { id } = await bed.jobs.add(null, { attempts: 1 });
    await bed.cluster.advance(29_000);
    expect((await bed.jobs.get(id))!.state).toBe("active");
    await bed.drained(3_000);
    const report = warnings.mock.lastCall?.[0] ?? (await bed.jobs.get(id))!.error!.message;
    expect(report).toContain("did not finish in 30000 ms");
  })(),
);
