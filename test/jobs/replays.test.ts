import { once } from "node:events";
import { describe, expect, it, vi } from "vitest";
import { type Job, PermanentFailure, queue, type StepFailedError } from "../../src/jobs/index.ts";
import { testQueue } from "./engine-bed.ts";
import { eventsOf, shownOf } from "./output-bed.ts";
import { numbers, type QueueBed, withQueue, withWarnings } from "./queue-bed.ts";

const quickly = { backoff: { fixedMs: 10 } };
const fail = (error: Error = new Error("503")): never => {
  throw error;
};

async function errorOf(bed: QueueBed, id: string): Promise<string> {
  await expect(bed.jobs.result(id)).rejects.toThrow("failed");
  return (await bed.jobs.get(id))!.error!.message;
}

describe("an attempt after an error outside of steps", () => {
  const saga =
    (log: string[], isBroken: (job: Job<unknown>) => boolean) => async (job: Job<unknown>) => {
      const step = (name: string) => job.step(name, () => log.push(name));
      await step("charge");
      try {
        if (isBroken(job)) fail();
        await step("ship");
      } catch (error) {
        await step("refund");
        throw error;
      }
    };

  it.each([
    { fromStep: "charge", after: ["charge", "ship"] },
    { fromStep: [], after: ["ship"] },
  ])(
    "starts no step while one with attempts is unreached, until retry names $fromStep",
    ({ fromStep, after }) =>
      withWarnings(async (bed) => {
        const log: string[] = [];
        let errors = 2;
        bed.work(
          saga(log, () => errors-- > 0),
          { stepDefaults: { attempts: 3 } },
        );
        const { id } = await bed.jobs.add(null, quickly);
        expect(await errorOf(bed, id)).toMatch(/ran step "refund".*fromStep/);
        await bed.jobs.retryAll();
        expect(await errorOf(bed, id)).toContain("fromStep");
        await bed.jobs.retry(id, { fromStep });
        await bed.jobs.result(id);
        expect(log).toEqual(["charge", "refund", ...after]);
      })(),
  );

  it(
    "continues after a step without attempts, and warns",
    withWarnings(async (bed, warnings) => {
      const log: string[] = [];
      bed.work(saga(log, ({ attempt }) => attempt === 1));
      await bed.jobs.result((await bed.jobs.add(null)).id);
      expect(log).toEqual(["charge", "refund", "ship"]);
      expect(warnings).toEqual([
        expect.stringMatching(/without reaching its finished step .*refund.*option undo/),
      ]);
    }),
  );

  it(
    "runs steps that are named after the attempt",
    withWarnings(async (bed) => {
      const handler = async (job: Job<unknown>) => {
        for (const name of ["fetch", "check"]) await job.step(`${name}-${job.attempt}`, () => 1);
        return job.attempt < 3 ? fail() : "ready";
      };
      bed.work(handler, { stepDefaults: { attempts: 3 } });
      expect(await bed.jobs.result((await bed.jobs.add(null)).id)).toBe("ready");
    }),
  );

  it(
    "lets a deploy insert a step once the job has got past the error",
    withQueue(async (bed) => {
      let isNew = false;
      const handler = async (job: Job<unknown>) => {
        if (isNew) await job.step("audit", () => 0);
        await job.step("charge", () => 1);
        if (job.attempt === 1) fail();
        await job.step("ship", () => (isNew = true));
        await job.sleep("nap", 100);
      };
      bed.work(handler, { stepDefaults: { attempts: 3 } });
      const { id } = await bed.jobs.add(null);
      await bed.jobs.result(id);
      expect((await bed.jobs.inspect(id))!.steps.map(({ name }) => name)).toContain("audit");
    }),
  );
});

describe("a stored error", () => {
  /** Each call returns a class that this process has not seen. */
  let classes = 0;
  function newClasses() {
    const name = `Declined${++classes}`;
    const define = () => Object.defineProperty(class extends Error {}, "name", { value: name });
    return [define(), define()] as const;
  }

  const pay =
    (log: string[], Declined: new () => Error, options?: { attempts: number }) =>
    async (job: Job<unknown>) => {
      const card = () => log.push("card") && fail(new Declined());
      await job.step("card", card, options).catch((error) => {
        const isDeclined = (options ? error.cause : error) instanceof Declined;
        return job.step(isDeclined ? "wallet" : "invoice", () =>
          log.push(isDeclined ? "wallet" : "invoice"),
        );
      });
      await job.waitFor("go");
    };

  it.each([undefined, { attempts: 1 }])(
    "keeps a class that this process has seen, with %j",
    (options) =>
      withQueue(async (bed) => {
        const log: string[] = [];
        bed.work(pay(log, newClasses()[0], options));
        const { id } = await bed.jobs.add(null);
        await bed.cluster.advance(100);
        await bed.jobs.send(id, "go");
        await bed.jobs.result(id);
        expect(log).toEqual(["card", "wallet"]);
      })(),
  );

  it.each([undefined, { attempts: 1 }])(
    "gets the listed class after a deploy, with %j",
    (options) =>
      withQueue(async (bed) => {
        const log: string[] = [];
        const [Old, New] = newClasses();
        const old = bed.work(pay(log, Old, options));
        const { id } = await bed.jobs.add(null);
        await bed.cluster.advance(100);
        await old.close();
        bed.work(pay(log, New, options), { errors: [New] });
        await bed.jobs.send(id, "go");
        await bed.jobs.result(id);
        expect(log).toEqual(["card", "wallet"]);
      })(),
  );

  it(
    "fails the job instead of taking another path if its class is unknown",
    withQueue(async (bed) => {
      const log: string[] = [];
      const [Declined] = newClasses();
      bed.work(pay(log, Declined, { attempts: 1 }));
      await bed.jobs.add(null, { id: "a" });
      await bed.cluster.advance(100);
      const [{ key, value }] = (
        await bed.client.range({ prefix: "_coordination/jobs/q/step/a1a/log/step/card" })
      ).entries;
      await bed.client.put(key, Buffer.from(value).toString().replace(Declined.name, "Unseen"));
      await bed.jobs.send("a", "go");
      expect(await errorOf(bed, "a")).toMatch(/does not know the class Unseen.*option errors/);
      expect(log).toEqual(["card", "wallet"]);
    }),
  );

  it(
    "does not get a class whose getters need its constructor",
    withQueue(async (bed) => {
      class Private extends Error {
        readonly #status = 402;
        get status() {
          return this.#status;
        }
      }
      const read = ({ cause }: StepFailedError) => [cause.status ?? "lost", cause instanceof Error];
      bed.work((job) => job.step("a", () => fail(new Private()), { attempts: 1 }).catch(read));
      expect(await bed.jobs.result((await bed.jobs.add(null)).id)).toEqual(["lost", true]);
    }),
  );
});

describe("a new step", () => {
  it(
    "gives the job its failed attempts back, and its first backoff",
    withQueue(async (bed) => {
      const seen: string[] = [];
      bed.work(async (job) => {
        for (const month of numbers(4))
          await job.step(
            "bill",
            () =>
              job.attempt === month + 1 && seen.push(`${job.attempt}/${job.attemptsMax}`) && fail(),
          );
        fail(new PermanentFailure("end"));
      });
      const { id } = await bed.jobs.add(null, { attempts: 3, backoff: { firstMs: 1_000 } });
      const startMs = bed.now;
      expect([await errorOf(bed, id), seen]).toEqual(["end", ["1/3", "2/4", "3/5", "4/6"]]);
      expect(bed.now - startMs).toBeLessThan(4_500);
      await bed.jobs.pause();
      await bed.jobs.retry(id);
      expect(await bed.jobs.get(id)).toMatchObject({ attempts: 0, attemptsMax: 3 });
    }),
  );

  it(
    "that is being stored at the last attempt's timeout leaves the delay to the worker's backoff",
    withQueue(async (bed) => {
      const asked: string[] = [];
      bed.work(
        async (job) => {
          if (asked.length === 0) fail();
          await job.step("slow", () => 1, { onComplete: () => bed.cluster.advance(99.999) });
          return job.attempt;
        },
        { backoff: (_, job) => asked.push(`${job.attempt}/${job.attemptsMax}`) },
      );
      const options = { attempts: 2, timeoutMs: 100, backoff: { fixedMs: 60_000 } };
      const { id } = await bed.jobs.add(null, options);
      await bed.cluster.advance(10_000);
      expect(asked).toEqual(["1/2", "2/3"]);
      expect(await bed.jobs.get(id)).toMatchObject({ state: "completed", result: 3 });
    }),
  );

  it.each([
    { ending: "throws", timeoutMs: undefined },
    { ending: "times out", timeoutMs: 100 },
  ])("adds no attempt after a handler has counted to its last, and then $ending", ({ timeoutMs }) =>
    withQueue(async (bed) => {
      const effects: string[] = [];
      const failsOnce = (name: string) => () =>
        effects.includes(name) ? name : effects.push(name) && fail();
      bed.work(async (job) => {
        try {
          for (const name of ["book", "charge", "ship"]) await job.step(name, failsOnce(name));
        } catch (error) {
          if (job.attempt < 3) throw error;
          effects.push("gave up");
          if (timeoutMs !== undefined) await once(job.signal, "abort");
          throw error;
        }
      });
      const { id } = await bed.jobs.add(null, { attempts: 3, timeoutMs, ...quickly });
      await errorOf(bed, id);
      expect(effects).toEqual(["book", "charge", "ship", "gave up"]);
      expect(await bed.jobs.get(id)).toMatchObject({ state: "failed", attempts: 3 });
    })(),
  );

  it.each<[string, (job: Job<unknown>) => Promise<unknown>]>([
    [
      "is named after the attempt",
      (job) => job.step(`try ${job.attempt}`, () => 1).then(() => fail()),
    ],
    [
      "follows a failure",
      (job) =>
        job
          .step("ship", () => fail())
          .catch(async (error) =>
            fail(job.attempt === 3 ? await job.step("refund", () => 1).then(() => error) : error),
          ),
    ],
    [
      "runs because the attempt is the last",
      async (job) => {
        if (job.attempt === job.attemptsMax) await job.step("refund", () => 1);
        fail();
      },
    ],
  ])("earns nothing if it %s", (_, handler) =>
    withWarnings(async (bed) => {
      bed.work(handler);
      const { id } = await bed.jobs.add(null, { attempts: 3, ...quickly });
      await errorOf(bed, id);
      expect(await bed.jobs.get(id)).toMatchObject({ attempts: 3, attemptsMax: 3 });
    })(),
  );
});

describe("a name that is used again", () => {
  it(
    "gets the next free number, the same in every replay",
    withQueue(async (bed) => {
      const keys: string[] = [];
      const count = ({ idempotencyKey }: { idempotencyKey: string }) => keys.push(idempotencyKey);
      bed.work(
        async (job) => {
          const results = [await job.step("a:2", count)];
          for (const _ of numbers(3)) {
            results.push(
              await job.step(
                "a",
                async () => (await job.step("in", count)) + 100 * (await job.step("in", count)),
              ),
            );
            await job.sleep("nap", 10);
          }
          return results;
        },
        { checkReplay: true },
      );
      const { id } = await bed.jobs.add(null);
      expect([await bed.jobs.result(id), new Set(keys).size]).toEqual([[1, 302, 504, 706], 7]);
      const names = (await bed.jobs.inspect(id))!.steps.map(({ name }) => name);
      expect(names.filter((name) => !name.startsWith("in")).sort()).toEqual([
        "a",
        "a:2",
        "a:3",
        "a:4",
        "nap",
        "nap:2",
        "nap:3",
      ]);
    }),
  );

  it(
    "finds the inner steps of an outer step's earlier attempt",
    withQueue(async (bed) => {
      let count = 0;
      const outer = (job: Job<unknown>) =>
        job.step(
          "outer",
          async ({ attempt }) => {
            const both = [await job.step("in", () => ++count), await job.step("in", () => ++count)];
            return attempt === 1 ? fail() : both;
          },
          { attempts: 2, backoff: { fixedMs: 10_000 } },
        );
      bed.work(async (job) => [await outer(job), await outer(job)]);
      expect(await bed.jobs.result((await bed.jobs.add(null)).id)).toEqual([
        [1, 2],
        [3, 4],
      ]);
    }),
  );

  it.each<[string, (job: Job<unknown>, bed: QueueBed) => Promise<unknown>, string]>([
    [
      "by two open calls",
      (job) => Promise.all([job.step("a", () => 1), job.step("a", () => 2)]),
      "two open calls",
    ],
    [
      "for a signal",
      (job) => job.waitFor("a", { timeoutMs: 0 }).then(() => job.waitFor("a")),
      "use post and receive",
    ],
    [
      "by branches in an order that other work decides",
      (job, { cluster }) => {
        const branch = async (ms: number) => {
          await cluster.advance(ms);
          await job.step("a", () => ms);
          await job.step(`end ${ms}`, () => cluster.advance(1_000));
        };
        return Promise.all([branch(10), branch(200)]);
      },
      "put an index in the name",
    ],
  ])("is refused %s", (_, handler, message) =>
    withQueue(async (bed) => {
      bed.work((job) => handler(job, bed));
      expect(await errorOf(bed, (await bed.jobs.add(null)).id)).toContain(message);
    })(),
  );
});

describe("fromStep", () => {
  it(
    "renews the key of a failed step that another has followed, and marks the forgotten output",
    withQueue(async (bed) => {
      const keys: string[] = [];
      bed.work(
        async (job) => {
          job.emit("start");
          try {
            await job.step(
              "charge",
              ({ idempotencyKey }) => keys.push(idempotencyKey) === 1 && fail(),
            );
          } catch (error) {
            job.emit("failed");
            await job.step("refund", ({ emit }) => emit("refunded"));
            throw error;
          }
          job.emit("paid");
        },
        { stepDefaults: { attempts: 1 } },
      );
      const { id } = await bed.jobs.add(null);
      await errorOf(bed, id);
      await bed.jobs.retry(id, { fromStep: "charge" });
      expect(shownOf(await eventsOf(bed.jobs, id))).toEqual([":start", ":paid"]);
      expect(new Set(keys).size).toBe(2);
    }),
  );
});

describe("a graceful cancellation", () => {
  it(
    "is refused once the handler has got one",
    withQueue(async (bed) => {
      const handler = (job: Job<unknown>) => job.waitFor("a").catch(() => job.waitFor("b"));
      const old = bed.work(handler);
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(100);
      await old.close();
      const cancel = () => bed.jobs.cancel(id, { graceful: true });
      expect([await cancel(), await cancel()]).toEqual([true, true]);
      bed.work(handler);
      await bed.cluster.advance(100);
      expect(await cancel()).toBe(false);
    }),
  );

  it(
    "reaches the children of a failed parent that have begun, and the others are stopped",
    withQueue(async (bed) => {
      const log: string[] = [];
      const kids = queue<string>(bed.client, "kids");
      kids.work(
        async (job) => {
          if (job.data === "plain") {
            job.progress(1);
            return await new Promise((done) =>
              job.signal.addEventListener("abort", () => done(log.push("aborted"))),
            );
          }
          return await job
            .step("book", () => bed.cluster.advance(job.data === "slow" ? 2_000 : 0))
            .then(() => job.waitFor("paid"))
            .catch((error) =>
              job.step("release", () => log.push(job.data)).then(() => fail(error)),
            );
        },
        { concurrency: 3 },
      );
      const jobs = ["waiting", "slow", "plain"].map((data) => ({ data }));
      bed.work((job) =>
        Promise.all([
          job.children("book", kids, jobs),
          job.sleep("nap", 1_000).then(() => fail(new PermanentFailure("no car"))),
        ]),
      );
      await errorOf(bed, (await bed.jobs.add(null)).id);
      await bed.cluster.advance(3_000);
      expect([log.sort(), Object.values(await kids.counts())]).toEqual([
        ["aborted", "slow", "waiting"],
        [0, 0, 0, 0, 0],
      ]);
    }),
  );
});

describe("a message", () => {
  it(
    "is reported if the job finishes without it",
    withWarnings(async (bed, warnings) => {
      bed.work((job) =>
        job.receive("first").then(() => job.step("summary", () => bed.cluster.advance(500))),
      );
      const ids = (await bed.jobs.addMany([{ data: 1 }, { data: 2 }])).map(({ id }) => id);
      await bed.jobs.post(ids[0]!, "read");
      await bed.jobs.result(ids[0]!);
      expect(await bed.jobs.inspect(ids[0]!)).not.toHaveProperty("unreadMessages");
      await bed.jobs.post(ids[1]!, "read");
      await bed.cluster.advance(200);
      expect(await bed.jobs.post(ids[1]!, "late")).toBe(true);
      await bed.jobs.result(ids[1]!);
      expect((await bed.jobs.inspect(ids[1]!))!.unreadMessages).toEqual(["late"]);
      expect(warnings).toEqual([expect.stringContaining("finished with 1 unread message")]);
    }),
  );

  it(
    "is reported if it is the first, and comes during the last step",
    withWarnings(async (bed, warnings) => {
      bed.work((job) =>
        job.sleep("nap", 10).then(() => job.step("summary", () => bed.cluster.advance(500))),
      );
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(300);
      await bed.jobs.post(id, "late");
      await bed.jobs.result(id);
      await bed.cluster.advance(10);
      expect(warnings).toEqual([expect.stringContaining("1 unread message")]);
    }),
  );

  it(
    "that a function takes after it has lost a race causes a warning",
    withWarnings(async (bed, warnings) => {
      bed.work(async (job) => {
        const ask = async () =>
          await job.step("log", String.bind(null, await job.receive("first")));
        await Promise.race([ask(), job.sleep("patience", 100)]);
        await job.sleep("night", 3_000);
      });
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(500);
      await bed.jobs.post(id, "yes");
      await bed.jobs.result(id);
      expect(warnings).toEqual([expect.stringMatching(/receive .*first.* has taken a message/)]);
    }),
  );
});

describe("waking", () => {
  it("reads only what is new, and notices what retry has deleted", async () => {
    const { jobs, client, until, onError } = await testQueue();
    let [bytes, runs] = [0, 0];
    const pages = client.pages.bind(client);
    vi.spyOn(client, "pages").mockImplementation(async function* (...given) {
      for await (const page of pages(...given)) {
        for (const { value } of page.entries) bytes += value.length;
        yield page;
      }
    });
    jobs.work(
      async (job) => {
        await job.step("think", () => "x".repeat(100_000));
        for (const _ of numbers(5)) await job.sleep("poll", 5);
        const run = await job.step("count", () => ++runs);
        await job.sleep("rest", 5);
        return run === 1 ? await job.waitFor("never") : run;
      },
      { onError },
    );
    const { id } = await jobs.add(null);
    for await (const { waitingFor } of jobs.follow(id))
      if (waitingFor?.[0]?.name === "never") break;
    expect(bytes).toBeLessThan(110_000);
    await client.delete(`_coordination/jobs/q/step/a${id.length.toString(36)}${id}/own/step/count`);
    await jobs.send(id, "other");
    expect((await until(id, "completed")).result).toBe(2);
  });

  it.each([
    { join: "all", runsMax: 2, isPrompt: false },
    { join: "allSettled", runsMax: 2, isPrompt: false },
    { join: "race", runsMax: 2, isPrompt: true },
  ] as const)(
    "replays a parent $runsMax times for Promise.$join over calls of child",
    ({ join, runsMax, isPrompt }) =>
      withQueue(async (bed) => {
        let runs = 0;
        queue<number>(bed.client, "kids").work(
          ({ data }) => bed.cluster.advance(1_000 + 50 * data),
          { concurrency: 10 },
        );
        bed.work((job) => {
          runs += 1;
          return (Promise[join] as typeof Promise.all).call(
            Promise,
            numbers(10).map((at) => job.child(`item ${at}`, "kids", at)),
          );
        });
        const startMs = bed.now;
        await bed.jobs.result((await bed.jobs.add(null)).id);
        expect(runs).toBe(runsMax);
        expect(bed.now - startMs).toBeLessThan(isPrompt ? 1_300 : 1_800);
      })(),
  );

  it(
    "reaches a parent whose children only seem to be needed together",
    withQueue(async (bed) => {
      queue<number>(bed.client, "kids").work((job) =>
        job.data < 3 ? job.sleep("nap", 500) : job.waitFor("never"),
      );
      const group = (job: Job<unknown>, from: number) =>
        Promise.allSettled(
          numbers(3).map((at) => job.child(`item ${from + at}`, "kids", from + at)),
        );
      bed.work((job) => Promise.race([group(job, 0), group(job, 3)]));
      expect(
        await bed.jobs.result((await bed.jobs.add(null)).id, { timeoutMs: 5_000 }),
      ).toHaveLength(3);
    }),
  );
});

describe("the data of children", () => {
  const before = [
    { name: "ann", plan: { id: 1 } },
    { name: "bob", plan: { id: 2 } },
  ];
  const gained = before.map(({ name, plan }) => ({
    currency: "EUR",
    name,
    plan: { ...plan, tax: 0 },
  }));

  async function deploy(bed: QueueBed, after: readonly object[], isOf050 = false) {
    const billed: string[] = [];
    let list: readonly object[] = before;
    queue<{ name: string }>(bed.client, "kids").work(({ data }) => billed.push(data.name));
    bed.work(async (job) => {
      const results = await job.children(
        "bill",
        "kids",
        list.map((data) => ({ data })),
      );
      await job.waitFor("closed");
      return results;
    });
    await bed.jobs.add(null, { id: "a" });
    await bed.cluster.advance(500);
    const key = "_coordination/jobs/q/step/a1a/log/children/bill";
    if (isOf050)
      await bed.client.put(
        key,
        JSON.stringify({ ...JSON.parse((await bed.client.getString(key))!), shape: undefined }),
      );
    list = after;
    await bed.jobs.send("a", "closed");
    return billed;
  }

  it.each([false, true])("may gain fields, also if 0.5.0 has added the children: %s", (isOf050) =>
    withQueue(async (bed) => {
      const billed = await deploy(bed, gained, isOf050);
      expect([await bed.jobs.result("a"), billed]).toEqual([
        [1, 2],
        ["ann", "bob"],
      ]);
    })(),
  );

  it.each([
    ["a value", [gained[0]!, { ...gained[1]!, name: "cat" }], "the data differs"],
    ["a lost field", before.map(({ name }) => ({ name })), "the data differs"],
    ["the length", [before[0]!], "there are 1 jobs, but 2"],
  ])("fails the parent after a change of %s, which retry accepts", (_, after, message) =>
    withQueue(async (bed) => {
      const billed = await deploy(bed, after);
      expect(await errorOf(bed, "a")).toContain(message);
      await bed.jobs.retry("a");
      expect([await bed.jobs.result("a"), billed]).toEqual([
        [1, 2],
        ["ann", "bob"],
      ]);
    })(),
  );
});

describe("the end of an attempt that has timed out", () => {
  it.each([
    { stopsMs: 3_000, log: ["first", "stopped", "second"] },
    { stopsMs: 60_000, log: ["first", "second"] },
  ])(
    "waits up to five seconds for a handler that stops after $stopsMs ms",
    ({ stopsMs, log: expected }) =>
      withQueue(async (bed) => {
        const log: string[] = [];
        bed.work(
          (job) =>
            log.push(job.id) === 1 && bed.cluster.advance(stopsMs).then(() => log.push("stopped")),
          { concurrency: 2 },
        );
        await bed.jobs.addMany(
          ["first", "second"].map((id) => ({
            id,
            data: null,
            group: "g",
            attempts: 1,
            timeoutMs: 100,
          })),
        );
        await bed.jobs.result("second");
        expect([log, await errorOf(bed, "first")]).toEqual([
          expected,
          "the job did not finish in 100 ms",
        ]);
      })(),
  );
});

it(
  "job.idempotencyKey lasts through retries, and changes when dedupe replaces the data",
  withQueue(async (bed) => {
    const keys: string[] = [];
    bed.work((job) => keys.push(job.idempotencyKey) < 3 && fail());
    const options = { dedupe: "ann", backoff: { fixedMs: 1_000 } };
    const { id } = await bed.jobs.add("old", options);
    await bed.cluster.advance(1_500);
    await bed.jobs.add("new", options);
    await bed.jobs.result(id);
    expect(keys.map((key) => keys.indexOf(key))).toEqual([0, 0, 2]);
  }),
);
