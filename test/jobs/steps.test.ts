import { once } from "node:events";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { transact } from "../../src/coordination/index.ts";
import type { Job } from "../../src/jobs/index.ts";
import { fillStore, gate, testQueue } from "./engine-bed.ts";
import { forever, numbers, withQueue } from "./queue-bed.ts";

const dayMs = 86_400_000;
const quickly = { backoff: { firstMs: 0 } };
const afterIo = () => new Promise((resolve) => setTimeout(resolve, 5));

describe("step", () => {
  it("runs once, commits its writes once, and is found by name in any order", async () => {
    const { jobs, client, onError, keys } = await testQueue();
    const ran: string[] = [];
    const step = (job: Job<unknown>, name: string) =>
      job.step(name, () => ({ name, at: new Date(ran.push(name)) }), {
        onComplete: async (tx, result) =>
          tx.put(name, `${(await tx.getString(name)) ?? ""}${result.name}`),
      });
    jobs.work(
      async (job) => {
        const results = [];
        for (const name of job.attempt === 1 ? ["a", "ü/\0✓"] : ["new", "ü/\0✓", "a"])
          results.push(await step(job, name));
        if (job.attempt === 1) throw new Error("again");
        return results.map(({ name, at }) => `${name} ${typeof at}`);
      },
      { onError },
    );
    const { id } = await jobs.add(null, quickly);
    expect(await jobs.result(id)).toEqual(["new string", "ü/\0✓ string", "a string"]);
    expect(ran).toEqual(["a", "ü/\0✓", "new"]);
    expect([await client.getString("a"), await client.getString("new")]).toEqual(["a", "new"]);
    await jobs.remove(id);
    expect(await keys()).toEqual([]);
  });

  it("stores nothing if its function or its writes throw, and frees the name", async () => {
    const { jobs, client } = await testQueue();
    jobs.work(async (job) => {
      const caught = (error: Error) => error.message;
      const refuse = () => Promise.reject(new Error("no"));
      const onComplete = (tx: { put(key: string, value: string): void }) => {
        tx.put("k", "v");
        return refuse();
      };
      return [
        await job.step("a", refuse).catch(caught),
        await job.step("a", () => 1, { onComplete }).catch(caught),
        await job.step("a", () => undefined),
      ];
    });
    expect(await jobs.result((await jobs.add(null)).id)).toEqual(["no", "no", null]);
    expect(await client.get("k")).toBeUndefined();
  });

  it("lets the steps beside one that throws finish before the attempt fails", async () => {
    const { jobs, onError } = await testQueue();
    let slowRuns = 0;
    jobs.work(
      (job) =>
        Promise.all([
          job.step("slow", () => afterIo().then(() => ++slowRuns)),
          job.step("flaky", () => (job.attempt === 1 ? Promise.reject(new Error("no")) : "ok")),
        ]),
      { onError },
    );
    expect(await jobs.result((await jobs.add(null, quickly)).id)).toEqual([1, "ok"]);
  });

  it.each<[string, (job: Job<unknown>) => Promise<unknown>]>([
    ['"a" is used twice', (job) => Promise.all([job.step("a", () => 1), job.sleep("a", 1)])],
    ["10000 steps", (job) => Promise.all(numbers(10_001).map((n) => job.sleep(`s${n}`, 1)))],
    ['step "a" cannot be stored as JSON', (job) => job.step("a", () => 1n)],
    ["the limit is 1000000", (job) => job.step("a", () => "x".repeat(1e6))],
    [
      "steps exceed 16777216",
      (job) => Promise.all(numbers(18).map((n) => job.step(`s${n}`, () => "x".repeat(999_000)))),
    ],
    ["sleep: delayMs must be", (job) => job.sleep("a", Number.NaN)],
    ["waitFor: options must be an object", (job) => job.waitFor("a", 100 as never)],
    [
      'the writes of step "a" cannot be stored',
      (job) =>
        job.step("a", () => ({}), { onComplete: (tx, value) => tx.put("k", value as never) }),
    ],
    ["waitFor: name must be", (job) => job.waitFor("")],
  ])("fails the job at once with: %s", async (message, handler) => {
    const { jobs, onError } = await testQueue();
    jobs.work(handler, { onError });
    const { id } = await jobs.add(null);
    await expect(jobs.result(id)).rejects.toThrow(message);
    expect((await jobs.get(id))!.attempts).toBe(1);
  });

  it("commits the writes of job.onComplete inside it with its result, and only those of its last attempt", async () => {
    const { jobs, client, until } = await testQueue();
    const work = (job: Job<unknown>, attempt: number) => {
      job.onComplete((tx) => tx.put(`written/${attempt}`, ""));
      if (attempt === 1) throw new Error("503");
    };
    jobs.work(async (job) => {
      await job.step("a", ({ attempt }) => work(job, attempt), { attempts: 2 });
      await job.waitFor("go");
    });
    await until((await jobs.add(null, { backoff: { fixedMs: 0 } })).id, "delayed");
    expect(await client.getMulti(["written/1", "written/2"])).toEqual([
      undefined,
      new Uint8Array(),
    ]);
  });

  it("warns if its result loses a Map or a Set", async () => {
    const { jobs, warnings } = await testQueue();
    jobs.work((job) => job.step("a", () => ({ seen: new Set(job.data), plain: {} })));
    await jobs.result((await jobs.add([])).id);
    expect(warnings).toEqual([]);
    expect(await jobs.result((await jobs.add([1])).id)).toEqual({ seen: {}, plain: {} });
    expect(warnings).toEqual([expect.stringContaining("Set")]);
  });

  it("is refused once the job is canceled", async () => {
    const { jobs, client, keys } = await testQueue();
    const [started, canceled, refused] = [gate(), gate(), gate<unknown>()];
    const worker = jobs.work(async (job) => {
      const work = () => {
        started.open();
        return canceled.opened;
      };
      await job.step("a", work, { onComplete: (tx) => tx.put("k", "v") }).catch(refused.open);
    });
    const { id } = await jobs.add(null);
    await started.opened;
    await jobs.cancel(id);
    canceled.open();
    expect(await refused.opened).toMatchObject({ code: "LOCK_LOST" });
    await worker.close();
    expect([await client.get("k"), await keys()]).toEqual([undefined, []]);
  });

  it("shares a write with the steps of other jobs, but not their outcome", async () => {
    const { jobs, client } = await testQueue();
    const [ready, go] = [gate(), gate()];
    let waiting = 0;
    const handler = async (job: Job<unknown>) => {
      await job.step("first", () => 0);
      await job.step("shared", () => {
        if (++waiting === 20) ready.open();
        return go.opened;
      });
    };
    jobs.work(handler, { concurrency: 20 });
    const added = await jobs.addMany(numbers(20).map((data) => ({ data })));
    await ready.opened;
    // This rewrites the claim, so the job's part of the exchange fails.
    await jobs.cancel(added[3]!.id, { graceful: true });
    go.open();
    for (const { id } of added) await jobs.result(id);
    const { entries } = await client.range({ prefix: "_coordination/jobs/q/step/" });
    const stored = entries.filter(({ key }) =>
      Buffer.from(key).toString().endsWith("own/step/shared"),
    );
    expect([stored.length, new Set(stored.map((one) => one.modRevision)).size]).toEqual([20, 3]);
  });

  it("is removed when its job is trimmed, or its id is used again", async () => {
    const { jobs, keys, engine } = await testQueue();
    await jobs.configure({ keep: { completed: { count: 0 } } });
    const worker = jobs.work((job) => {
      job.progress(1);
      return job.step("a", () => job.data);
    });
    for (const data of [1, 2]) {
      await jobs.add(data, { id: "same" });
      expect(await jobs.result("same")).toBe(data);
    }
    await engine.skipTime(0);
    await worker.close();
    expect(await keys()).toEqual([]);
  });

  it("continues in a full store", async () => {
    const { jobs, client } = await testQueue({ storeBytesMax: 2 * 1024 * 1024 });
    const { id } = await jobs.add(null);
    await fillStore(client);
    jobs.work(
      async (job) => (await job.step("a", () => 1)) + (await job.sleep("b", 1).then(() => 2)),
    );
    expect(await jobs.result(id)).toBe(3);
  });
});

describe("sleep and waitFor", () => {
  it("free the slot, use no attempt, and cannot be caught", async () => {
    const { jobs, engine, until, warnings } = await testQueue();
    const seen: string[] = [];
    jobs.work(async (job) => {
      if (job.data === "plain") return "done";
      try {
        await job.sleep("nap", 365 * dayMs);
        return await job.waitFor("go");
      } catch {
        return seen.push("catch");
      } finally {
        seen.push("finally");
      }
    });
    const { id } = await jobs.add("long", { attempts: 1 });
    const sleeping = await until(id, "delayed");
    expect(sleeping).toMatchObject({ attempts: 0, waitingFor: [{ kind: "sleep", name: "nap" }] });
    expect(await jobs.result((await jobs.add("plain")).id)).toBe("done");
    await engine.skipTime(364 * dayMs);
    expect((await jobs.get(id))!.runAt).toBe(sleeping.runAt);
    await engine.skipTime(dayMs);
    expect(await jobs.get(id)).toMatchObject({
      runAt: undefined,
      waitingFor: [{ kind: "signal", name: "go" }],
    });
    expect(await jobs.send(id, "go", { by: "ann" })).toBe(true);
    expect(await jobs.result(id)).toEqual({ by: "ann" });
    expect([seen, warnings]).toEqual([["finally"], []]);
  });

  it.each([{}, { group: "g" }, { delayMs: 1 }])(
    "gets a signal that came before the job started, with %o",
    async (options) => {
      const { jobs, keys } = await testQueue();
      const added = await jobs.addMany(numbers(3).map((data) => ({ data, ...options })));
      for (const at of [1, 0]) expect(await jobs.send(added[at]!.id, "go")).toBe(true);
      expect(await jobs.send(added[0]!.id, "go", "again")).toBe(false);
      const order: unknown[] = [];
      const worker = jobs.work(async (job) =>
        order.push(job.data === 2 ? 2 : [job.data, await job.waitFor("go")]),
      );
      for (const { id } of added) await jobs.result(id);
      expect(order).toEqual([[0, null], [1, null], 2]);
      await worker.close();
      expect(await jobs.removeAll("completed")).toBe(3);
      expect(await keys()).toEqual([]);
    },
  );

  it.each([true, false])(
    "handles a signal that comes while the job runs (waits: %s)",
    async (waits) => {
      const { jobs, keys } = await testQueue();
      const [started, sent] = [gate(), gate()];
      jobs.work(async (job) => {
        started.open();
        await sent.opened;
        return waits ? await job.waitFor("go") : 7;
      });
      const { id } = await jobs.add(null);
      await started.opened;
      await jobs.send(id, "go", 7);
      sent.open();
      expect(await jobs.result(id)).toBe(7);
      await jobs.remove(id);
      expect(await keys()).toEqual([]);
    },
  );

  it("follow fake timers", async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const { jobs, until } = await testQueue();
    jobs.work((job) => job.sleep("nap", dayMs).then(() => "rested"));
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    vi.advanceTimersByTime(dayMs);
    expect(await jobs.result(id, { timeoutMs: 5_000 })).toBe("rested");
  });

  it("times out once, and then refuses the signal", async () => {
    const { jobs, engine, until } = await testQueue();
    jobs.work(async (job) => [
      await job.waitFor("a", { timeoutMs: dayMs }),
      await job.waitFor("b"),
    ]);
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    await jobs.pause();
    await engine.skipTime(dayMs + 1);
    expect(await jobs.send(id, "a", "late")).toBe(false);
    await jobs.resume();
    await until(id, "delayed");
    expect([await jobs.send(id, "a", "later"), await jobs.send(id, "b", 2)]).toEqual([false, true]);
    expect(await jobs.result(id)).toEqual([null, 2]);
    expect([await jobs.send(id, "c"), await jobs.send("none", "c")]).toEqual([false, false]);
  });

  it("sends in a transaction, together with adds and cancellations", async () => {
    const { jobs, client, until, keys } = await testQueue();
    jobs.work(async (job) => [await job.waitFor("a"), await job.waitFor("b")]);
    const { id } = await jobs.add(null, { id: "old" });
    await until(id, "delayed");
    const aborted = transact(client, async (tx) => {
      await jobs.send(id, "a", "aborted", { tx });
      throw new Error("no");
    });
    await expect(aborted).rejects.toThrow("no");
    await transact(client, async (tx) => {
      await jobs.send(id, "a", "of the old job", { tx });
      await jobs.cancel(id, { tx });
      await jobs.add(null, { id, tx });
      await Promise.all([jobs.send(id, "b", 2, { tx }), jobs.send(id, "a", 1, { tx })]);
      await jobs.cancel((await jobs.add(null, { tx })).id, { tx });
    });
    expect(await jobs.result(id)).toEqual([1, 2]);
    await jobs.remove(id);
    expect(await keys()).toEqual([]);
  });

  it("keeps the winner of a race, and does not wait for the loser", async () => {
    const { jobs, until, engine, warnings } = await testQueue();
    jobs.work(async (job) => {
      const verdict = await Promise.race([
        job.waitFor("yes"),
        job.waitFor("no"),
        job.waitFor("never"),
      ]);
      await afterIo();
      await job.sleep("nap", dayMs);
      await afterIo();
      return verdict;
    });
    const { id } = await jobs.add(null);
    await until(id, "delayed");
    await jobs.send(id, "no", "first");
    expect((await until(id, "delayed")).waitingFor).toEqual([{ kind: "sleep", name: "nap" }]);
    await jobs.send(id, "yes", "second");
    await engine.skipTime(dayMs);
    expect([await jobs.result(id), warnings]).toEqual(["first", []]);
  });

  it("gives a race beside a running step to the wait that has ended first, as a replay does", async () => {
    const { jobs, until, engine } = await testQueue();
    const [running, decided] = [gate(), gate()];
    const verdicts: unknown[] = [];
    jobs.work(async (job) => {
      const race = Promise.race([job.waitFor("yes"), job.sleep("deadline", 400)]);
      const slow = job.step("slow", () => {
        running.open();
        return decided.opened;
      });
      verdicts.push(await race);
      decided.open();
      await slow;
      await job.sleep("nap", dayMs);
    });
    const { id } = await jobs.add(null);
    await running.opened;
    await jobs.send(id, "yes", "signal");
    await until(id, "delayed");
    await engine.skipTime(dayMs);
    await jobs.result(id);
    expect(verdicts).toEqual([verdicts[0], verdicts[0]]);
  });

  it("waits for all of several, and only once they are awaited", async () => {
    const { jobs, until, warnings } = await testQueue();
    const same = (value: unknown) => value;
    let reached = 0;
    jobs.work(async (job) => {
      const [a, b] = [job.waitFor("a"), job.waitFor("b")];
      await afterIo();
      reached += 1;
      return await Promise.all([a.then(same), b.then(same), job.step("s", afterIo)]);
    });
    const { id } = await jobs.add(null);
    for (const [at, name] of ["b", "a"].entries()) {
      expect((await until(id, "delayed")).waitingFor).toHaveLength(2 - at);
      expect(reached).toBe(at + 1);
      await jobs.send(id, name, name);
    }
    expect([await jobs.result(id), warnings]).toEqual([["a", "b", null], []]);
  });

  it("ends a wait beside a step that is still running", async () => {
    const { jobs, engine, until } = await testQueue();
    const done = gate<unknown>();
    jobs.work((job) => {
      const slow = job.step("slow", () => done.opened);
      return Promise.race([slow, Promise.all([job.waitFor("a"), job.sleep("b", dayMs)])]).then(
        done.open,
      );
    });
    const { id } = await jobs.add(null);
    await until(id, "active");
    await jobs.send(id, "a", 1);
    await engine.skipTime(dayMs);
    expect(await done.opened).toEqual([1, undefined]);
  });

  it("warns about work that continues after the job has given up its slot", async () => {
    const { jobs, warnings } = await testQueue();
    const continued = gate();
    jobs.work(async (job) => {
      await Promise.race([job.waitFor("a"), once(job.signal, "abort")]);
      void job.step("late", forever);
      continued.open();
    });
    await jobs.add(null);
    await continued.opened;
    expect(warnings[0]).toContain("do all other work in steps");
  });
});

it.each([{}, { dedupe: "k" }])(
  "refuses the step of an attempt whose job has passed to another, with %o",
  (options) =>
    withQueue(async (bed) => {
      bed.work((job) => job.step("a", () => bed.cluster.advance(2_000)));
      const { id } = await bed.jobs.add(null, options);
      await bed.cluster.advance(500);
      // This is what a recovery does, before the worker has noticed.
      const active = `_coordination/jobs/q/open/active/${id}`;
      const entry = (await bed.client.get(active))!;
      await bed.client.delete(active);
      await bed.client.put(active, entry);
      await bed.cluster.advance(2_000);
      expect((await bed.keys()).filter((key) => key.startsWith("step/"))).toEqual([]);
      expect(bed.failures).toMatchObject([{ error: { code: "LOCK_LOST" } }]);
    })(),
);
