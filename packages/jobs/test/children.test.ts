import { transact } from "@d-engine/coordination";
import { expect, it } from "vitest";
import { type JobFailedError, PermanentFailure, queue } from "../src/index.js";
import { fillStore, gate, testQueue } from "./engine-bed.js";
import { numbers } from "./queue-bed.js";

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
