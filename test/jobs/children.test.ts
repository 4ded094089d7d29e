import { describe, expect, it } from "vitest";
import { transact } from "../../src/coordination/index.ts";
import { type Job, type JobFailedError, PermanentFailure, queue } from "../../src/jobs/index.ts";
import { fillStore, gate, testQueue } from "./engine-bed.ts";
import { numbers, type QueueBed, withQueue } from "./queue-bed.ts";

const each = (all: readonly unknown[]) => all.map((data) => ({ data }));

it.each([
  { count: 0, txnOperationsMax: 10_000 },
  { count: 1_100, txnOperationsMax: 10_000 },
  { count: 60, txnOperationsMax: 100 },
])("returns the results of children in order, with %o", async ({ count, txnOperationsMax }) => {
  const { jobs, client, keys } = await testQueue({ txnOperationsMax });
  const squares = queue<number, number>(client, "squares", { defaults: { attempts: 9 } });
  let [runs, parentRuns] = [0, 0];
  const worker = squares.work(
    (job) => {
      runs++;
      return job.data * job.attemptsMax;
    },
    { concurrency: 16 },
  );
  jobs.work(async (job) => {
    if (job.data !== "parent") return job.data;
    parentRuns += 1;
    const many = await job.children(
      "many",
      squares,
      numbers(count).map((data) => ({ data })),
    );
    return [many, await job.child("one", "q", "own")];
  });
  const { id } = await jobs.add("parent");
  expect(await jobs.result(id)).toEqual([numbers(count).map((n) => 9 * n), "own"]);
  expect([runs, parentRuns]).toEqual([count, count === 0 ? 2 : 3]);
  await worker.close();
  await jobs.delete();
  if (count > 0) await squares.delete();
  expect(await keys()).toEqual([]);
});

it("fails with its child, and runs only the failed children again when it is retried", async () => {
  const { jobs, onError } = await testQueue();
  const runs: string[] = [];
  let isFixed = false;
  jobs.work(
    async (job) => {
      if (job.data !== "parent") {
        runs.push(job.data);
        if (job.data !== "good" && !isFixed) throw new PermanentFailure(`${job.data} broke`);
        return job.data;
      }
      const caught = await job
        .child("optional", jobs, "optional")
        .catch((error: JobFailedError) => error.cause!.message);
      return [caught, ...(await job.children("all", jobs, each(["bad", "good"])))];
    },
    { onError },
  );
  const { id } = await jobs.add("parent");
  await expect(jobs.result(id)).rejects.toThrow("bad broke");
  expect((await jobs.get(id))!.attempts).toBe(1);
  isFixed = true;
  await jobs.retry(id);
  expect(await jobs.result(id)).toEqual(["optional broke", "bad", "good"]);
  expect(runs).toEqual(["optional", "bad", "good", "bad"]);
});

it("reports children that are canceled or return too much", async () => {
  const { jobs, client, until, onError } = await testQueue();
  const kids = queue<number, string>(client, "kids");
  jobs.work((job) =>
    job
      .children(
        "all",
        kids,
        [{ data: 1 }, { data: 1_000_001 }, { data: 0, delayMs: 1e9 }, { data: 0, delayMs: 1e9 }],
        { allSettled: true },
      )
      .then((all) =>
        all.map((one) => (one.status === "fulfilled" ? one.value : one.reason.cause.message)),
      ),
  );
  const { id } = await jobs.add(null);
  await until(id, "delayed");
  const waiting = (await kids.list("waiting")).jobs;
  expect(waiting[0]!.parent).toEqual({ queue: "q", id });
  kids.work((job) => "x".repeat(job.data), { onError });
  await until(waiting[1]!.id, "failed", kids);
  expect(await kids.removeAll("delayed")).toBe(2);
  const tooLarge = expect.stringContaining("its parent takes 1000000");
  expect(await jobs.result(id)).toEqual(["x", tooLarge, "it was canceled", "it was canceled"]);
});

it.each(["cancel", "cancel in a transaction", "complete", "fail"])(
  "cancels children and grandchildren on %s",
  async (how) => {
    const { jobs, client, until, engine, onError, keys } = await testQueue();
    const [kids, grandkids] = [queue(client, "kids"), queue(client, "grandkids")];
    const [running, aborted] = [gate(), gate()];
    const parents = jobs.work(
      async (job) => {
        const list = [{ data: "nested" }, { data: "running" }, ...each(numbers(250))];
        await Promise.race([job.children("kids", kids, list), job.waitFor("stop")]);
        if (how === "fail") throw new PermanentFailure("stopped");
      },
      { onError },
    );
    const workers = kids.work(async (job) => {
      if (job.data === "nested") return await job.child("grandkid", grandkids, null);
      running.open();
      await new Promise((resolve) => job.signal.addEventListener("abort", resolve));
      return aborted.open();
    });
    const { id } = await jobs.add(null);
    await Promise.all([running.opened, until(id, "delayed")]);
    await kids.pause();
    expect((await grandkids.counts()).waiting).toBe(1);
    if (how === "cancel") await parents.close().then(() => jobs.cancel(id));
    else if (how === "cancel in a transaction")
      await transact(client, (tx) => jobs.cancel(id, { tx }));
    else await jobs.send(id, "stop");
    await aborted.opened;
    // The child of a failed parent needs a worker, which delivers its cancellation.
    if (how === "fail") await kids.resume();
    await engine.skipTime(0);
    await workers.close();
    await jobs.remove(id);
    expect(await keys()).toEqual([]);
  },
);

it("refuses a child that would wait for its parent's group, or fails its queue's check", async () => {
  const { jobs, client, onError } = await testQueue();
  const strict = queue(client, "strict", { schema: () => Symbol.prototype.toString.call(1) });
  jobs.work(
    (job) => (job.group ? job.child("a", jobs, 1, { group: "g" }) : job.child("a", strict, "")),
    { onError },
  );
  await expect(jobs.result((await jobs.add(null, { group: "g" })).id)).rejects.toThrow(
    "in the same group",
  );
  await expect(jobs.result((await jobs.add(null)).id)).rejects.toThrow("fails the queue's check");
});

it("wakes the parent in a full store", async () => {
  const { jobs, client, until } = await testQueue({ storeBytesMax: 2 * 1024 * 1024 });
  jobs.work((job) => job.children("all", "kids", each([1, 2])));
  const { id } = await jobs.add(null);
  await until(id, "delayed");
  await fillStore(client);
  queue(client, "kids").work((job) => job.data);
  expect(await jobs.result(id)).toEqual([1, 2]);
});

it("does not wait for children that have ended before the parent gave up its slot", async () => {
  const { jobs, client } = await testQueue();
  const kids = queue(client, "kids");
  const events = kids.events();
  await events.ready();
  kids.work(() => "done");
  jobs.work(async (job) => {
    const child = job.child("one", kids, null);
    await job.step("meanwhile", async () => {
      for await (const { kind } of events) if (kind === "completed") break;
    });
    return await child;
  });
  expect(await jobs.result((await jobs.add(null)).id)).toBe("done");
});

it.each([
  { names: ["bob", "ann"], reason: "the data differs" },
  { names: ["ann"], reason: "there are 1 jobs, but 2" },
])("fails, even in a try block, if a replay lists $names", async ({ names, reason }) => {
  const { jobs, onError } = await testQueue();
  const lists = [["ann", "bob"], names];
  jobs.work((job) => job.data ?? job.children("all", jobs, each(lists.shift()!)).catch(String), {
    onError,
  });
  await expect(jobs.result((await jobs.add(null)).id)).rejects.toThrow(reason);
});

/** Fails a parent while one child runs a step, and another waits for a grandchild that sleeps. */
async function failFamily(bed: QueueBed) {
  const family = { charges: [] as string[], ids: new Set<string>(), isDown: true };
  const handler = async (job: Job<unknown>) => {
    const { data } = job;
    family.ids.add(job.id);
    if (data === null)
      return await Promise.all(["bad", "slow", "nested"].map((one) => job.child(one, "q", one)));
    await job.step("charge", async () => {
      family.charges.push(String(data));
      await bed.cluster.advance({ slow: 3_000, bad: 500 }[String(data)] ?? 0);
    });
    if (data === "bad" && family.isDown) throw new PermanentFailure("down");
    if (data === "grandchild") await job.sleep("nap", 6_000);
    return data === "nested" ? await job.child("inner", "q", "grandchild") : data;
  };
  bed.work(handler, { concurrency: 4 });
  await bed.jobs.add(null, { id: "parent" });
  await expect(bed.jobs.result("parent")).rejects.toThrow("down");
  family.isDown = false;
  return family;
}

it.each([0, 500, 4_000])(
  "keeps the ids and steps of all descendants for a retry after %i ms",
  (ms) =>
    withQueue(async (bed) => {
      const { charges, ids } = await failFamily(bed);
      await bed.cluster.advance(ms);
      await bed.jobs.retry("parent");
      expect(await bed.jobs.result("parent")).toEqual(["bad", "slow", "grandchild"]);
      expect([charges.length, ids.size]).toEqual([4, 5]);
    })(),
);

it(
  "takes the result of a child that was retried on its own, and has been removed since",
  withQueue(async (bed) => {
    const { charges } = await failFamily(bed);
    const { id } = (await bed.jobs.list("failed")).jobs.find(({ data }) => data === "bad")!;
    await bed.jobs.retry(id);
    await bed.jobs.result(id);
    await bed.jobs.remove(id);
    await bed.jobs.retry("parent");
    expect([await bed.jobs.result("parent"), charges.length]).toEqual([
      ["bad", "slow", "grandchild"],
      4,
    ]);
  }),
);

it.each([
  { fromStep: undefined, runs: 1 },
  { fromStep: "all", runs: 2 },
])("runs a failed child of allSettled $runs times with fromStep $fromStep", ({ fromStep, runs }) =>
  withQueue(async (bed) => {
    const kids = queue(bed.client, "kids");
    let [childRuns, isDown] = [0, true];
    const fail = () => {
      childRuns += 1;
      throw new PermanentFailure("bad");
    };
    kids.work((job) => (job.data === "bad" ? fail() : job.sleep("nap", 5_000)), {
      onError: () => undefined,
    });
    // The parent fails before the outcome of its children is in the journal, as it can in a crash.
    bed.work(async (job) => {
      const all = job.children("all", kids, [{ data: "bad" }, { data: "slow" }], {
        allSettled: true,
      });
      const check = job.sleep("wait", 2_000).then(() => {
        if (isDown) throw new PermanentFailure("down");
      });
      await Promise.all([all, check]);
    });
    await bed.jobs.add(null, { id: "parent" });
    await expect(bed.jobs.result("parent")).rejects.toThrow("down");
    isDown = false;
    await bed.jobs.retry("parent", fromStep ? { fromStep } : {});
    await bed.jobs.result("parent");
    expect(childRuns).toBe(runs);
  })(),
);

/** Fails a parent through its child, which has charged and whose own child has charged too. */
async function loseChild(bed: QueueBed, how: string, undoes = false) {
  const kids = queue<string>(bed.client, "kids");
  const family = { kids, effects: [] as string[], id: "", isDown: true };
  const note = (job: Job<string>, name: string) =>
    job.step(name, () => family.effects.push(`${name} ${job.data}`));
  const ship = () => {
    if (family.isDown && !how.includes("canceled")) throw new PermanentFailure("down");
  };
  const handler = async (job: Job<string>) => {
    await note(job, "charge");
    if (job.data === "grandchild") return await job.sleep("nap", 20_000);
    family.id = job.id;
    try {
      const shipped = job.sleep("pack", 500).then(() => job.step("ship", ship, { attempts: 1 }));
      await Promise.all([shipped, job.child("inner", kids, "grandchild")]);
    } catch (error) {
      if (undoes) await note(job, "refund");
      throw error;
    }
  };
  kids.work(handler, { onError: () => undefined });
  const parents = bed.work((job) => job.child("outer", kids, "child"));
  await bed.jobs.add(null, { id: "parent" });
  await bed.cluster.advance(2_000);
  if (how === "trimmed") await kids.configure({ keep: { failed: { count: 0 } } });
  else if (how === "removed") await kids.remove(family.id);
  else await kids.cancel(family.id, { graceful: how !== "canceled" });
  await bed.cluster.advance(3_000);
  expect([await kids.get(family.id), (await bed.jobs.get("parent"))?.state]).toEqual([
    undefined,
    "failed",
  ]);
  family.isDown = false;
  return Object.assign(family, { parents });
}

describe.each(["canceled", "canceled gracefully", "removed", "trimmed"])(
  "a child that is %s",
  (how) => {
    it(
      "repeats no step when its parent is retried",
      withQueue(async (bed) => {
        const { effects } = await loseChild(bed, how);
        await bed.jobs.retry("parent");
        await bed.jobs.result("parent");
        expect(effects).toEqual(["charge child", "charge grandchild"]);
      }),
    );

    it(
      "leaves no keys once its parent is removed",
      withQueue(async (bed) => {
        const { parents } = await loseChild(bed, how);
        // A worker may take over the cleanup, and finish it after `remove` has returned.
        await parents.close();
        await bed.jobs.remove("parent");
        const { entries } = await bed.client.range({ prefix: "_coordination/jobs/" });
        const keys = entries.map(({ key }) => Buffer.from(key).toString());
        expect(keys.filter((key) => !/\/(live|history)\//.test(key))).toEqual([]);
      }),
    );

    if (how === "canceled") return;
    it(
      "does not continue after it has undone its work",
      withQueue(async (bed) => {
        const { effects } = await loseChild(bed, how, true);
        await bed.jobs.retry("parent");
        await expect(bed.jobs.result("parent")).rejects.toThrow('removed after step "refund"');
        expect(effects).toEqual(["charge child", "charge grandchild", "refund child"]);
      }),
    );
  },
);

it.each(["removed", "trimmed", "retried from a step"])(
  "leaves nothing of the descendants once their failed parent is %s",
  (how) =>
    withQueue(async (bed) => {
      const { jobs, cluster } = bed;
      const { ids } = await failFamily(bed);
      await cluster.advance(4_000);
      if (how === "removed") await jobs.remove("parent");
      else if (how !== "trimmed") await jobs.retry("parent", { fromStep: "nested" });
      await bed.drained();
      await jobs.configure({ keep: { failed: { count: 0 }, completed: { count: 0 } } });
      await cluster.advance(3_000);
      expect((await bed.keys()).filter((key) => !key.startsWith("live/"))).toEqual([]);
      expect(ids.size).toBe(how.startsWith("retried") ? 7 : 5);
    })(),
);

it(
  "waits without a slot or an attempt while the children's queue is full",
  withQueue(async (bed) => {
    const kids = queue(bed.client, "kids");
    await kids.configure({ jobsMax: 3 });
    await kids.add("other");
    bed.work((job) => job.children("all", "kids", each(numbers(8))));
    const { id } = await bed.jobs.add(null, { attempts: 1 });
    await bed.cluster.advance(10_000);
    expect((await bed.jobs.inspect(id))!.reason!.message).toContain(
      "no room for 6 of the children",
    );
    expect((await kids.counts()).waiting).toBe(3);
    kids.work((job) => job.data);
    expect(await bed.jobs.result(id)).toEqual(numbers(8));
  }),
);

it(
  "drains a queue that is full of the children's own parents",
  withQueue(async (bed) => {
    await bed.jobs.configure({ jobsMax: 2 });
    await bed.jobs.addMany(each([null, null]));
    bed.work((job) => job.data ?? job.children("all", "q", each([1, 2])));
    await bed.drained(10_000);
    expect((await bed.jobs.counts()).completed).toBe(6);
  }),
);
