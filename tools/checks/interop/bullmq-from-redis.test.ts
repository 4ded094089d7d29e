// @group interop
import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { FlowProducer, Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { findValkey, startValkey, type ValkeyServer } from "../../../bench/peers/valkey-server.ts";
import { bullmqBackend } from "../../../src/adapters/bullmq/index.ts";
import { SharedEngine } from "../../../src/index.ts";
import { ROOT } from "../../harness/index.ts";
import { reportSkipped } from "./foreign-client.ts";

const day = 86_400_000;
const hasRedis = findValkey() !== undefined;
if (!hasRedis) reportSkipped("BullMQ", "no valkey-server or redis-server (Debian: redis-server)");

describe.skipIf(!hasRedis)("examples/bullmq-from-redis", { timeout: 120_000 }, () => {
  let folder: string;
  let server: ValkeyServer;
  let connection: { host: string; port: number };

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "from-redis-"));
    server = await startValkey(folder, { isDurable: false });
    connection = { host: "127.0.0.1", port: server.port };
  });

  afterAll(async () => {
    await server?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  });

  function closing<T extends { close(): Promise<void> }>(opened: T): T {
    onTestFinished(() => opened.close());
    return opened;
  }

  function copy(directory: string, ...queues: string[]) {
    const program = join(ROOT, "examples/bullmq-from-redis/main.mjs");
    const url = `redis://127.0.0.1:${server.port}`;
    return promisify(execFile)(process.execPath, [
      program,
      url,
      join(folder, directory),
      ...queues,
    ]);
  }

  async function copied(name: string, prefix = "bull") {
    const engine = closing(await SharedEngine.start(join(folder, name)));
    return closing(new Queue(name, { connection: {}, prefix }, bullmqBackend(engine.client())));
  }

  it("copies each job once, as it is now and not as it was added", async () => {
    const from = closing(new Queue("mails", { connection }));
    const worker = closing(new Worker("mails", null, { connection }));
    const take = async () => (await worker.getNextJob("token"))!;
    for (const name of ["failed", "postponed", "active"]) await from.add(name, {});
    await (await take()).moveToFailed(new Error("down"), "token", false);
    const dueAt = Date.now() + day;
    await (await take()).moveToDelayed(dueAt, "token");
    await take();
    await from.add("waiting", { to: "ann" }, { jobId: "own", attempts: 7 });
    await (await from.add("promoted", {}, { delay: day })).promote();
    await (await from.add("urgent", {}, { priority: 9 })).changePriority({ priority: 1 });
    await from.upsertJobScheduler("yearly", { pattern: "0 0 1 1 *" });

    await from.updateJobProgress("own", { row: 5 });
    await from.addJobLog("own", "began");

    await copy("mails", "mails");
    const { stdout } = await copy("mails", "mails");
    expect(stdout).toBe(
      "mails: copied 5 jobs\nmails: left 1 failed jobs and 1 job schedulers in Redis\n",
    );
    const to = await copied("mails");
    const waiting = await to.getWaiting();
    expect(waiting.map(({ name }) => name)).toEqual(["active", "waiting", "promoted"]);
    expect(waiting[1]).toMatchObject({ id: "own", data: { to: "ann" }, opts: { attempts: 7 } });
    expect(waiting[1]!.progress).toEqual({ row: 5 });
    expect((await to.getJobLogs("own")).logs).toEqual(["began"]);
    expect(await to.getPrioritized()).toMatchObject([{ name: "urgent", priority: 1 }]);
    const delayed = await to.getDelayed();
    expect(delayed).toMatchObject([{ name: "postponed" }]);
    expect(Math.abs(delayed[0]!.timestamp + delayed[0]!.delay - dueAt)).toBeLessThan(60_000);
  });

  it("copies limits, timestamps and deduplication ids, and names what it leaves", async () => {
    const from = closing(new Queue("calls", { connection }));
    const worker = closing(new Worker("calls", null, { connection }));
    await from.add("done", {}, { deduplication: { id: "done", ttl: day } });
    await (await worker.getNextJob("token"))!.moveToCompleted("", "token", false);
    await from.add("retried", {}, { attempts: 2, deduplication: { id: "lasting" } });
    await (await worker.getNextJob("token"))!.moveToFailed(new Error("down"), "token", false);
    const times = { timestamp: Date.now() - 20 * day, delay: 30 * day };
    await from.add("old", {}, { ...times, deduplication: { id: "timed", ttl: day } });
    await from.setGlobalConcurrency(2);
    await from.setGlobalRateLimit(10, 60_000);
    await from.rateLimit(day);

    const { stdout } = await copy("calls", "calls");
    expect(stdout.match(/(?<=did not copy ).*/g)).toEqual([
      "1 completed jobs",
      "1 used attempts and their errors",
      "1 deduplication ids of finished jobs",
    ]);
    const to = await copied("calls");
    expect(await to.getGlobalConcurrency()).toBe(2);
    expect(await to.getGlobalRateLimit()).toEqual({ max: 10, duration: 60_000 });
    expect(await to.getRateLimitTtl()).toBeGreaterThan(day / 2);
    expect(await to.getDelayed()).toMatchObject([times]);
    expect(await to.getDeduplicationJobId("lasting")).toBe("redis-2");
    expect(await to.getDeduplicationJobId("timed")).toBe("redis-3");
  });

  it("stops at a job whose id another job has", async () => {
    const from = closing(new Queue("twins", { connection }));
    await from.add("mail", { to: "ann" });
    await from.add("mail", { to: "bob" }, { jobId: "redis-1" });
    await expect(copy("twins", "twins")).rejects.toThrow("cannot copy job redis-1");
  });

  it("refuses a queue in which deduplication holds a job back", async () => {
    const from = closing(new Queue("sync[1]", { connection }));
    const add = () => from.add("sync", {}, { deduplication: { id: "a", keepLastIfActive: true } });
    await add();
    await closing(new Worker(from.name, null, { connection })).getNextJob("token");
    await add();
    await expect(copy("refused", from.name)).rejects.toThrow("holds a job back");
  });

  it("copies a scheduled run that is already due", async () => {
    const from = closing(new Queue("reports", { connection }));
    const { id } = await from.upsertJobScheduler("yearly", { pattern: "0 0 1 1 *" });
    const redis = new Redis(connection);
    await redis.zadd("bull:reports:delayed", (Date.now() - day) * 4_096, id!);
    await redis.quit();

    await copy("reports", "reports");
    const to = await copied("reports");
    expect(await to.getWaiting()).toMatchObject([{ name: "yearly" }]);
    expect(await to.getJobSchedulers()).toEqual([]);
  });

  it("copies a queue with a prefix that BullMQ 5 has paused", async () => {
    const from = closing(new Queue("held", { connection, prefix: "shop" }));
    for (const name of ["first", "second"]) await from.add(name, {});
    await from.pause();
    const redis = new Redis(connection);
    await redis.rename("shop:held:wait", "shop:held:paused");
    await redis.quit();

    await copy("held", "shop:held");
    const to = await copied("held", "shop");
    expect((await to.getWaiting()).map(({ name }) => name)).toEqual(["first", "second"]);
    expect(await to.isPaused()).toBe(true);
  });

  it.each([
    { queue: "parts", says: "is part of a flow" },
    { queue: "wholes", says: "is part of a flow" },
    { queue: "misspelled", says: "Redis has no queue bull:misspelled" },
  ])("copies nothing if it cannot copy $queue", async ({ queue, says }) => {
    await closing(new Queue("plain", { connection })).add("plain", {});
    const children = [{ name: "part", queueName: "parts" }];
    await closing(new FlowProducer({ connection })).add({
      name: "a",
      queueName: "wholes",
      children,
    });
    await expect(copy("refused", "plain", queue)).rejects.toThrow(says);
    expect(existsSync(join(folder, "refused"))).toBe(false);
  });
});
