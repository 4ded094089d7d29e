// @group processes
import { once } from "node:events";
import { describe, expect, it, onTestFinished } from "vitest";
import { redisClass } from "../../src/adapters/ioredis/index.ts";
import { EngineError } from "../../src/base/errors.ts";
import { connect, type EngineClient } from "../../src/client/index.ts";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { many, redisBed } from "../adapters/redis-bed.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";
import { threeEngines } from "./three-engines.ts";

/** Each client sends commands without awaiting them, and all change the same keys. */
async function expectOneServer(clients: readonly EngineClient[]): Promise<void> {
  const all = clients.map((client) => new (redisClass(client))());
  const heard = all.map((redis) => {
    const subscriber = redis.duplicate();
    return { subscribed: subscriber.subscribe("news"), message: once(subscriber, "message") };
  });
  await Promise.all(heard.map(({ subscribed }) => subscribed));
  const counts = all.map(async (redis, at) => {
    const own: number[] = [];
    for (const item of many(10)) {
      void redis.rpush("list", item);
      void redis.hset("last", at, item);
      const [last, count] = await Promise.all([redis.hget("last", `${at}`), redis.incr("n")]);
      expect(last).toBe(item);
      own.push(count);
    }
    return own;
  });
  const total = 10 * all.length;
  expect(new Set((await Promise.all(counts)).flat()).size).toBe(total);
  for (const redis of all) expect(await redis.llen("list")).toBe(total);
  expect(await all.at(-1)!.publish("news", "done")).toBe(all.length);
  for (const { message } of heard) expect(await message).toEqual(["news", "done"]);
}

describe("redisClass", { timeout: 120_000 }, () => {
  it("is one server for a host and a guest, and shows a takeover as a reconnect", async () => {
    const dataDir = temporaryDirectory();
    const host = await engineIn(dataDir);
    const guest = await HostElection.open({ dataDir });
    onTestFinished(() => guest.close());
    await expectOneServer([host.client(), guest.client()]);
    const redis = new (redisClass(guest.client()))();
    const subscriber = redis.duplicate();
    await subscriber.subscribe("a", "b");
    const events: string[] = [];
    for (const name of ["close", "reconnecting", "ready", "end", "message"])
      subscriber.on(name, () => events.push(name));
    await Promise.all([once(subscriber, "ready"), host.close()]);
    await Promise.all([once(subscriber, "message"), redis.publish("b", "again")]);
    expect(events).toEqual(["close", "reconnecting", "ready", "message"]);
  });

  it("is one server for a leader, a follower and a remote client", async () => {
    await using cluster = await threeEngines([1, 2, 3].map(() => temporaryDirectory()));
    await using remote = await connect(cluster.addresses);
    const members = [await cluster.leader(), await cluster.follower()];
    await expectOneServer([...members.map((engine) => engine.client()), remote]);
  });

  it("serves reads and deletes in a full store, beside writes that it refuses", async () => {
    const { redis, expectRecords } = await redisBed({ storeBytesMax: 4_000_000 });
    await redis.multi().sadd("large", many(1_500)).expire("large", 3_600).hset("h", "f", 1).exec();
    let keys = 0;
    for (const bytes of [100_000, 1_000, 1])
      while (await redis.set(`fill${keys}`, "x".repeat(bytes)).catch(() => false)) keys += 1;
    const chain = redis.pipeline().set("new", "x".repeat(500_000)).hget("h", "f").del("large");
    expect(await chain.exists("new").exec()).toMatchObject([
      [{ code: "DISK_FULL", outcome: "rejected" }],
      [null, "1"],
      [null, 1],
      [null, 0],
    ]);
    await expectRecords(1);
  });

  it("changes one member of a large collection at the cost of one in a collection of ten", async () => {
    const { redis, costOf } = await redisBed();
    const costs = [];
    // Before a release, the large ones have 100,000 members, and need more than one transaction.
    for (const size of [10, process.env.BEFORE_RELEASE ? 100_000 : 1_000]) {
      const [h, s, l, z] = ["h", "s", "l", "z"].map((type) => type + size);
      const pairs = many(size).flatMap((name, at) => [at, name]);
      await Promise.all([redis.hset(h, pairs), redis.sadd(s, many(size))]);
      await Promise.all([redis.rpush(l, many(size)), redis.zadd(z, pairs)]);
      const commands = `hset ${h} f 1, hincrby ${h} f 1, hdel ${h} 5, hlen ${h}, expire ${h} 3600,
        sadd ${s} a, srem ${s} m5, sismember ${s} a, rename ${s} ${s}2,
        lpush ${l} a, rpop ${l}, lset ${l} 5 b, lrem ${l} 1 m0, ltrim ${l} 0 -2, lrange ${l} -3 -1,
        zadd ${z} 2.5 a, zincrby ${z} 1 m5, zrem ${z} m4, zpopmin ${z}, zrank ${z} m8, zrange ${z} -2 -1`;
      const own: Record<string, unknown> = {};
      for (const [name, ...args] of commands.split(/,\s+/).map((line) => line.split(" "))) {
        const { bytes, ...counts } = await costOf(() => redis.call(name, ...args));
        expect(bytes).toBeLessThan(200);
        own[name] = counts;
      }
      expect((await costOf(() => redis.spop(`${s}2`))).rows).toBe(11);
      costs.push(own);
    }
    expect(costs[1]).toEqual(costs[0]);
  });

  it("takes commands that exceed one transaction, or says why not", async () => {
    const { redis, hooks, expectRecords } = await redisBed();
    const names = many(10_500);
    expect(await redis.sadd("s", names)).toBe(names.length);
    expect((await redis.smembers("s")).length).toBe(names.length);
    const pairs = names.flatMap((name) => [name, 1]);
    await expect(redis.mset(pairs)).rejects.toThrow(/txnOperationsMax = 10000/);
    const outcomes = await redis.pipeline(names.map((name) => ["set", name, 1])).exec();
    expect(outcomes!.filter(([error]) => error !== null)).toEqual([]);
    let commits = 0;
    hooks.commit = (commit) =>
      ++commits === 2 ? Promise.reject(new EngineError("CLUSTER_UNAVAILABLE", "down")) : commit();
    await expect(redis.del(names)).rejects.toMatchObject({ outcome: "unknown" });
    expect(await redis.del("s", ...names)).toBe(names.length - 499);
    await expectRecords(0);
  });
});
