// @group processes
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { bullmqBackend } from "../../src/adapters/bullmq/index.ts";
import { connect, type EngineClient, type PermissionTarget } from "../../src/client/index.ts";
import * as recipes from "../../src/coordination/index.ts";
import { jobMetrics } from "../../src/host/console.ts";
import { SharedEngine } from "../../src/index.ts";
import { PermanentFailure, queue } from "../../src/jobs/index.ts";
import { freeAddresses } from "../../tools/harness/index.ts";

const denied = { code: "PERMISSION_DENIED" };
let folder: string;
let engine: SharedEngine;
let users = 0;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "named-permissions-"));
  engine = await SharedEngine.start(folder, { listen: (await freeAddresses(1))[0]! });
  await engine.auth.addUser("root", { password: "made up" });
  await engine.auth.grantRole("root", "root");
  await engine.auth.enable();
});

afterAll(async () => {
  await engine?.close();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});

async function userWith(...targets: readonly PermissionTarget[]) {
  const { auth } = engine;
  const role = `user-${++users}`;
  await auth.addUser(role);
  await auth.addRole(role);
  await auth.grantRole(role, role);
  for (const target of targets) await auth.grantPermission(role, "readwrite", target);
  const client = await connect([engine.address!], { token: await auth.createToken(role, "t") });
  onTestFinished(() => client.close());
  return { client, role };
}

describe("a permission for a queue", () => {
  it("covers steps, waits, children, progress and limits", async () => {
    const { client } = await userWith({ queue: "eu/orders" }, { queue: "parts" });
    const [orders, parts] = [queue(client, "eu/orders"), queue<number>(client, "parts")];
    await orders.configure({ concurrency: 4, rate: { max: 100, perMs: 1_000 } });
    const events = orders.events();
    await events.ready();
    await using _parts = parts.workInBatches((jobs) => jobs.map(({ data }) => data * 2), {
      size: 2,
    });
    await using _orders = orders.work(async (job) => {
      if (job.data === "child") return "own child";
      job.progress(50);
      await job.sleep("rest", 1);
      return [
        await job.step("step", () => "step"),
        await job.waitFor("signal"),
        await job.receive("message"),
        await job.child("own", orders, "child"),
        await job.children("others", parts, [{ data: 1 }, { data: 2 }]),
      ];
    });
    const { id } = await orders.add("parent", { group: "g", dedupe: "d", delayMs: 1 });
    await recipes.transact(client, (tx) => orders.send(id, "signal", "sent", { tx }));
    await orders.post(id, "posted");
    for await (const job of orders.follow(id)) expect(job.state).not.toBe("failed");
    expect(await orders.result(id)).toEqual(["step", "sent", "posted", "own child", [2, 4]]);
    expect((await events.next()).done).toBe(false);
    await events.return?.();
  });

  it.each(["none", "read"] as const)(
    "runs no child with %s access to its parent",
    async (access) => {
      const [above, below] = [`above-${access}`, `below-${access}`];
      const { client, role } = await userWith({ queue: below });
      if (access === "read") await engine.auth.grantPermission(role, access, { queue: above });
      const [parents, children] = [queue(engine.client(), above), queue(client, below)];
      await using _parents = parents.work((job) =>
        job.child("part", queue(engine.client(), below), 1),
      );
      const { id } = await parents.add(1);
      const attempts: number[] = [];
      const work = () => children.work((job) => attempts.push(job.attempt));
      expect(await work().closed).toMatchObject({
        ...denied,
        message: expect.stringContaining(above),
      });
      expect(await children.counts()).toMatchObject({ waiting: 1, active: 0 });

      await engine.auth.grantPermission(role, "readwrite", { queue: above });
      await using _children = work();
      await parents.result(id);
      expect(attempts).toEqual([1]);
    },
  );

  it("covers storing a queue's totals, but not reading all metrics", async () => {
    const { client } = await userWith({ queue: "measured" });
    const jobs = queue(client, "measured");
    const worker = jobs.work(() => undefined);
    await jobs.result((await jobs.add(1)).id);
    await worker.close();
    await expect(jobMetrics(client)).rejects.toMatchObject({ code: "PERMISSION_DENIED" });
    const text = await jobMetrics((await userWith({ prefix: "_coordination/jobs/" })).client);
    expect(text).toMatch(/"measured",outcome="completed",cluster="\w+"\} 1\n/);
    expect(text).toMatch(/schedules_omitted\S+ 1\n/);
  });

  it("covers managing the jobs of a worker that also serves other queues", async () => {
    const mails = queue((await userWith({ queue: "managed" })).client, "managed");
    await using _other = queue(engine.client(), "private").work(() => undefined);
    await using _own = queue(engine.client(), "managed").work(
      ({ data, signal }) => {
        if (data === "fails") throw new PermanentFailure("no");
        return new Promise((resolve) => signal.addEventListener("abort", resolve));
      },
      { onError: () => undefined },
    );
    await mails.addMany([
      { data: "fails", id: "a" },
      { data: "hangs", id: "b" },
    ]);
    await expect.poll(() => mails.counts()).toMatchObject({ failed: 1, active: 1 });
    expect(await mails.inspect("b")).toMatchObject({ state: "active" });
    expect((await mails.status())?.workers).toHaveLength(1);
    await mails.history();
    await mails.pause();
    expect(await mails.cancel("b")).toBe(true);
    expect(await mails.retryAll()).toBe(1);
    await mails.add("later", { delayMs: 3_600_000 });
    expect(await mails.runAllNow()).toBe(1);
    expect((await mails.list("waiting", { explain: true })).jobs).toHaveLength(2);
    expect(await mails.removeAll("waiting")).toBe(2);
    await mails.resume();
    await _own.close();
    await mails.delete();
  });

  it.each([
    { name: "bulls", prefix: "bull" },
    { name: "shop:bulls", prefix: "shop" },
  ])("covers BullMQ's flows, events and repeating jobs in $name", async ({ name, prefix }) => {
    const backend = bullmqBackend((await userWith({ queue: name })).client);
    const options = { connection: {}, prefix };
    const bulls = new Queue("bulls", options, backend);
    const other = new Queue("bulls2", options, backend).on("error", () => undefined);
    const events = new QueueEvents("bulls", options, backend);
    const flows = new FlowProducer(options, backend);
    const worker = new Worker("bulls", (job) => job.log("ran"), options, backend);
    const errors: Error[] = [];
    worker.on("error", (error) => errors.push(error));
    onTestFinished(async () => {
      for (const one of [worker, flows, events, other, bulls]) await one.close();
    });
    await events.waitUntilReady();
    const job = { name: "a", queueName: "bulls" };
    await (await flows.add({ ...job, children: [job] })).job.waitUntilFinished(events);
    await bulls.upsertJobScheduler("often", { every: 20, limit: 2 });
    await expect.poll(() => bulls.getCompletedCount()).toBe(4);
    expect(await bulls.getWorkersCount()).toBe(1);
    await bulls.obliterate();
    expect(errors).toEqual([]);
    await expect(other.add("a", {})).rejects.toMatchObject(denied);
  });

  it.each(["mail", "mails0", "mails-eu", "mails/eu", "mails/", "Mails"])(
    "called mails gives nothing of %s",
    async (name) => {
      const { id } = await queue(engine.client(), name).add("private");
      const other = queue((await userWith({ queue: "mails" })).client, name);
      const calls = [
        other.add(1),
        other.get(id),
        other.counts(),
        other.send(id, "s"),
        other.cancel(id),
        other.pause(),
        other.delete(),
        other.follow(id).next(),
      ];
      await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject(denied)));
      await using worker = other.work(() => undefined, { onError: () => undefined });
      expect(await worker.closed).toMatchObject(denied);
    },
  );

  it("can be reduced to reading, and revoked even if only a part is left", async () => {
    const { client, role } = await userWith({ queue: "mails" });
    const mails = queue(client, "mails");
    const { id } = await mails.add(1);
    await engine.auth.grantPermission(role, "read", { queue: "mails" });
    expect(await mails.inspect(id)).toMatchObject({ data: 1 });
    expect([(await mails.search("1")).total, (await mails.failures()).total]).toEqual([1, 0]);
    await expect(mails.add(2)).rejects.toMatchObject(denied);
    await engine.auth.revokePermission(role, { prefix: "_coordination/jobs/mails/" });
    await engine.auth.revokePermission(role, { queue: "mails" });
    expect((await engine.auth.describe()).roles).toContainEqual({ name: role, permissions: [] });
    await expect(engine.auth.revokePermission(role, { queue: "mails" })).rejects.toThrow(
      "has no permission",
    );
  });

  it.each([{ queue: "" }, { queue: "\ud800" }, { queue: undefined }, { queue: "a", lock: "b" }])(
    "refuses %j",
    (target) => expect(userWith(target as never)).rejects.toThrow("takes one name"),
  );
});

const uses: Record<string, (client: EngineClient, name: string) => Promise<unknown>> = {
  lock: (client, name) => recipes.withLock(client, name, () => undefined),
  semaphore: (client, name) => recipes.semaphore(client, name, 2).withPermit(() => undefined),
  election: async (client, name) => (await recipes.elect(client, name))[Symbol.asyncDispose](),
  barrier: (client, name) => recipes.barrier(client, name, 1).wait(),
  counter: (client, name) => recipes.counter(client, name).add(1),
  once: (client, name) => recipes.once(client, name, () => 1),
  onlyOne: (client, name) =>
    new Promise((resolve, onError) => recipes.onlyOne(client, name, resolve, { onError })(1)),
  service: async (client, name) =>
    (await recipes.register(client, name, "a", 1))[Symbol.asyncDispose](),
};

it.each(Object.entries(uses))("a permission for a %s covers only that name", async (kind, use) => {
  const { client } = await userWith({ [kind]: "a/b" } as PermissionTarget);
  await use(client, "a/b");
  await expect(use(client, "a/b/c")).rejects.toMatchObject(denied);
});

it("permissions for schedules cover their runs", async () => {
  const { client } = await userWith({ schedule: "a" }, { schedule: "b" });
  const ran = new Set<string>();
  await using _a = recipes.schedule(client, "a", "* * * * * *", () => void ran.add("a"));
  await using _b = recipes.schedule(client, "b", "* * * * * *", () => void ran.add("b"));
  await expect.poll(() => ran.size).toBe(2);
  await expect(recipes.runScheduleNow(client, "ab")).rejects.toMatchObject(denied);
});
