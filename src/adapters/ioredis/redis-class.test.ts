import { once } from "node:events";
import { Queue } from "bullmq";
import { describe, expect, it, onTestFinished } from "vitest";
import { many, redisBed } from "../../../test/adapters/redis-bed.ts";
import { EngineError } from "../../base/errors.ts";
import { bullmqBackend } from "../bullmq/index.ts";
import { WAITING_MAX } from "./command-queue.ts";
import { redisClass } from "./index.ts";

const closed = "Connection is closed.";

function eventsOf(redis: NodeJS.EventEmitter): string[] {
  const events: string[] = [];
  for (const name of ["connect", "ready", "close", "end", "error"])
    redis.on(name, () => events.push(name));
  return events;
}

describe("the class", () => {
  it("stands in for the module, and can be extended", async () => {
    const { Redis } = await redisBed();
    expect([Redis.default, Redis.Redis]).toEqual([Redis, Redis]);
    class Cache extends Redis {}
    const cache = new Cache("rediss://ann:secret@cache.invalid:7000/3?keyPrefix=a:", { db: 1 });
    expect(cache.options).toMatchObject({ host: "cache.invalid", db: 3, keyPrefix: "a:" });
    await cache.set("k", "v");
    expect(await cache.duplicate({ keyPrefix: "" }).get("a:k")).toBe("v");
    expect(await new Redis().get("a:k")).toBeNull();
    await expect(cache.incr("k")).rejects.toBeInstanceOf(Redis.ReplyError);
    expect(() => new Redis({ db: 16 })).toThrow("db must be an integer from 0 to 15, got 16");
  });

  it("keeps the keys and channels of two prefixes apart", async () => {
    const { client, redis, other } = await redisBed();
    const second = new (redisClass(client, { prefix: "second/" }))();
    await Promise.all([redis.set("k", 1), other.psubscribe("*")]);
    await second.flushall();
    expect([await second.publish("news", "x"), await redis.get("k")]).toEqual([0, "1"]);
  });

  it("holds commands for a promised client, and is ready only then", async () => {
    const { client } = await redisBed();
    let start = (_: typeof client): void => undefined;
    const redis = new (redisClass(new Promise<typeof client>((resolve) => (start = resolve))))();
    const events = eventsOf(redis);
    const replies = Promise.all([redis.incr("n"), redis.get("n")]);
    await once(redis, "connecting");
    expect([redis.status, events]).toEqual(["connecting", []]);
    start(client);
    expect([await replies, events]).toEqual([
      [1, "1"],
      ["connect", "ready"],
    ]);
  });

  it("ends with the error of a start that fails", async () => {
    const failure = new Error("no start");
    const redis = new (redisClass(Promise.reject(failure)))({ lazyConnect: true });
    const events = eventsOf(redis);
    const ended = new Promise((resolve) => redis.on("end", resolve));
    const results = await Promise.allSettled([redis.connect(), redis.get("k"), ended]);
    expect(results.slice(0, 2)).toEqual(Array(2).fill({ status: "rejected", reason: failure }));
    expect(events).toEqual(["error", "close", "end"]);
    await expect(redis.get("k")).rejects.toBe(failure);
  });

  it("finishes earlier commands when the engine closes, and then ends without an error", async () => {
    const { engine, redis, other } = await redisBed();
    await other.subscribe("news");
    const events = [redis, other].map(eventsOf);
    const ended = [redis, other].map((one) => once(one, "end"));
    const replies = Promise.all([redis.sadd("s", "a"), redis.dbsize(), redis.incr("n")]);
    await Promise.all([engine.close(), ...ended]);
    expect(await replies).toEqual([1, 1, 1]);
    expect(events).toEqual(Array(2).fill(["close", "end"]));
    await expect(redis.ping()).rejects.toThrow(closed);
    expect(await redis.quit()).toBe("OK");
  });

  it("leaves no subscription behind that was still waiting at a disconnect", async () => {
    const { redis, other } = await redisBed();
    const subscribed = redis.subscribe("news");
    redis.disconnect();
    await subscribed;
    await expect.poll(() => other.publish("news", "x"), { timeout: 60_000 }).toBe(0);
  });
});

describe("the commands of one object", () => {
  it("share one commit, and read nothing for a plain set", async () => {
    const { redis, costOf } = await redisBed();
    const sets = () => redis.pipeline(many(50).map((key) => ["set", key, 1, "EX", 60])).exec();
    expect(await costOf(sets)).toMatchObject({ commits: 1, reads: 0 });
    const hits = () =>
      Promise.all(many(50).map(() => redis.multi().incr("n").expire("n", 60).exec()));
    expect(await costOf(hits)).toMatchObject({ commits: 1, reads: 1 });
    expect(await costOf(() => redis.mget(many(50)))).toMatchObject({ commits: 0 });
  });

  it("publish only after earlier writes, also in a multi", async () => {
    const { redis, other, hooks } = await redisBed();
    const steps: string[] = [];
    other.on("message", (_, message) => steps.push(message));
    await other.subscribe("news");
    hooks.commit = async (commit) => {
      // A message that was sent too early arrives before this one.
      const heard = new Promise((resolve) =>
        other.on("message", (_, m) => m === "commit" && resolve(m)),
      );
      await Promise.all([other.duplicate().publish("news", "commit"), heard]);
      return await commit();
    };
    void redis.set("k", 1);
    void redis.publish("news", "first");
    await redis.multi().publish("news", "second").set("k", 2).exec();
    await expect
      .poll(() => steps, { timeout: 60_000 })
      .toEqual(["commit", "first", "commit", "second"]);
  });

  it("are refused at the queue's limit, and a pipeline only as a whole", async () => {
    const redis = new (redisClass(new Promise<never>(() => undefined)))();
    const value = "x".repeat(2 ** 24);
    for (let bytes = 0; bytes < WAITING_MAX.bytes; bytes += value.length) void redis.echo(value);
    const refusal = { code: "RATE_LIMITED", outcome: "rejected" };
    await expect(redis.get("k")).rejects.toMatchObject(refusal);
    await expect(redis.multi().incr("k").exec()).rejects.toMatchObject(refusal);
  });

  it("fail alone if a value is too large", async () => {
    const { redis } = await redisBed();
    const large = "x".repeat(2 ** 20);
    const chain = redis.pipeline().set("a", 1).multi().incr("a").set("b", large).exec();
    expect((await chain.get("a").exec())!.slice(-2)).toMatchObject([
      [{ outcome: "rejected", message: expect.stringContaining("valueBytesMax") }],
      [null, "1"],
    ]);
  });

  it("are not sent again after an unknown outcome, which they all report", async () => {
    const { redis, other, hooks } = await redisBed();
    hooks.commit = async (commit) => {
      await commit();
      throw new EngineError("INVALID_REQUEST", "lost", { outcome: "unknown" });
    };
    const outcomes = await redis.pipeline().incr("n").incr("n").exec();
    expect(outcomes).toMatchObject(Array(2).fill([{ outcome: "unknown" }]));
    expect(await other.get("n")).toBe("2");
  });

  it("report a refusal if only a read has failed", async () => {
    const { redis, hooks } = await redisBed();
    hooks.afterRead = () => Promise.reject(new EngineError("INVALID_RESPONSE", "garbled"));
    for (const call of [redis.incr("n"), redis.keys("*"), redis.ping()])
      await expect(call).rejects.toMatchObject({ outcome: "rejected" });
  });
});

describe("what is missing", () => {
  it.each([
    ["eval", /support EVAL; use multi/],
    ["xadd", /support XADD; use queue from d-engine\/jobs/],
    ["blpop", /support BLPOP; use queue/],
    ["acquire", /support the Lua script of acquire; use multi/],
  ])("is refused by name: %s", async (name, message) => {
    const { redis } = await redisBed();
    redis.defineCommand("acquire", { lua: "return 1" });
    await expect(redis[name]("k", 0)).rejects.toThrow(message);
    await expect(redis.multi().set("k", 1)[name]("k", 0).exec()).rejects.toMatchObject({
      message: expect.stringMatching(/^EXECABORT/),
      previousErrors: [{ message: expect.stringMatching(message) }],
    });
    expect(await redis.exists("k")).toBe(0);
  });

  it("includes BullMQ's keys, except the two lists that Medusa reads", async () => {
    const { client, redis } = await redisBed();
    const queue = new Queue("mails", { connection: {}, prefix: "shop" }, bullmqBackend(client));
    onTestFinished(() => queue.close());
    const job = await queue.upsertJobScheduler("daily", { pattern: "0 0 1 1 *" });
    expect(await redis.zrange(queue.keys.repeat!, 0, "-1")).toEqual(["daily"]);
    expect(await redis.zrange(queue.keys.delayed!, 0, "-1")).toEqual([job.id]);
    const calls = [
      () => redis.llen(queue.keys.wait!),
      () => redis.zrange(queue.keys.delayed!, 0, "5"),
      () => redis.hgetall("bull:unopened:1"),
      () => redis.keys("bull:*:meta"),
      () => redis.scan(0, "MATCH", "shop:mails:*"),
    ];
    for (const call of calls)
      await expect(call()).rejects.toThrow(/belongs to BullMQ.*inspectQueue/);
    expect(await redis.set("shop:cart", 1)).toBe("OK");
  });
});
