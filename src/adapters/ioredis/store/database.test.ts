import { describe, expect, it, vi } from "vitest";
import { fakeDate } from "../../../../test/adapters/differential.ts";
import { many, redisBed } from "../../../../test/adapters/redis-bed.ts";
import { EngineError } from "../../../base/errors.ts";
import { scanStep } from "../commands/scan.ts";
import { storedName } from "./layout.ts";

describe("a transaction", () => {
  it.each([
    { name: "a string", command: ["incr", "k"], reply: 2 },
    { name: "a member", command: ["hincrby", "k", "f", 1], reply: 2 },
    { name: "a list", command: ["rpush", "k", "a"], reply: 2 },
  ])("starts over if another has created or changed $name", async ({ command, reply }) => {
    const { redis, other, hooks } = await redisBed();
    for (const expected of [reply, reply + 2]) {
      hooks.commit = async (commit, claim) => {
        expect(claim).toBeDefined();
        delete hooks.commit;
        await other.call(...command);
        return await commit();
      };
      expect(await redis.call(...command)).toBe(expected);
    }
  });

  it("reads one snapshot, whatever is written meanwhile", async () => {
    const { redis, other, hooks } = await redisBed();
    await other.multi().hset("h", { a: 1, b: 1 }).set("n", 1).exec();
    hooks.afterRead = () => other.multi().hincrby("h", "a", 1).hdel("h", "b").incr("n").exec();
    const outcomes = await redis.multi().hgetall("h").get("n").exec();
    expect(outcomes).toEqual([
      [null, { a: "1", b: "1" }],
      [null, "1"],
    ]);
  });

  it("starts over if its snapshot is compacted", async () => {
    const { client, redis, other, hooks } = await redisBed();
    await other.sadd("s", "a");
    hooks.afterRead = async (key) => {
      if (!key.includes("/k/")) return;
      delete hooks.afterRead;
      await other.sadd("s", "b");
      await client.compact((await client.put("k", "")).revision!);
    };
    expect((await redis.smembers("s")).sort()).toEqual(["a", "b"]);
  });

  it("does not see a key of its snapshot that has expired since", async () => {
    const advance = fakeDate();
    const { redis, other, hooks } = await redisBed();
    await other.set("k", 1, "EX", 3_600);
    advance(3_600_001);
    // By the engine's clock the key is alive, and that clock decides.
    expect(await redis.mget("first", "k")).toEqual([null, "1"]);
    hooks.afterRead = () => other.del("k");
    expect(await redis.mget("first", "k")).toEqual([null, null]);
  });
});

describe("the members of a collection", () => {
  it.each([3, 1_200])("go with it, and do not come back (%i members)", async (size) => {
    const { redis, expectRecords } = await redisBed();
    for (const key of ["deleted", "set", "renamed", "expired"]) await redis.sadd(key, many(size));
    await redis.pipeline().expire("set", 1_000).hset("h", "f", 1).expire("h", 1_000).exec();
    await Promise.all([
      redis.del("deleted"),
      redis.rename("h", "renamed"),
      redis.persist("renamed"),
    ]);
    await redis.set("set", "text");
    await redis.pexpire("expired", 1);
    await expect.poll(() => redis.exists("expired"), { interval: 1, timeout: 60_000 }).toBe(0);
    await redis.sadd("expired", "new");
    expect(await redis.smembers("expired")).toEqual(["new"]);
    await expectRecords(2);
  });

  it("are swept by a process that starts after theirs has ended", async () => {
    const { client, redis, other, expectRecords } = await redisBed();
    await redis.multi().rpush("l", "a").pexpire("l", 1).exec();
    await client.close();
    await other.ping();
    await expectRecords(0);
  });

  it("outlast a sweep that has seen their key missing, because it was renamed", async () => {
    const advance = fakeDate();
    const { redis, other, hooks, expectRecords } = await redisBed();
    await other.multi().sadd("old", "a").expire("old", 3_600).exec();
    const swept = new Promise((resolve) => {
      hooks.commit = (commit) => commit().finally(() => resolve(undefined));
    });
    hooks.afterRead = (key) =>
      key === "redis/0/g/" && other.multi().rename("old", "new").persist("new").exec();
    advance(3_600_001);
    await Promise.all([redis.get("k"), swept]);
    expect(await other.smembers("new")).toEqual(["a"]);
    await expectRecords(1);
  });

  it("are written under a new id first, if they exceed one transaction", async () => {
    const { redis, other, hooks, expectRecords } = await redisBed();
    const large = Object.fromEntries(many(5).map((field) => [field, field.repeat(400_000)]));
    await redis.hset("h", "old", 1);
    const sizes: number[] = [];
    hooks.commit = async (commit) => {
      sizes.push(await other.hlen("h"));
      if (sizes.length === 2) await other.hset("h", "between", 1);
      return await commit();
    };
    expect(await redis.hset("h", large)).toBe(5);
    expect([...new Set(sizes)]).toEqual([1, 2]);
    expect(await redis.hkeys("h")).toEqual(["old", "between", ...many(5)]);
    await expectRecords(7);
    let commits = 0;
    hooks.commit = (commit) =>
      ++commits === 3 ? Promise.reject(new EngineError("OUTCOME_UNKNOWN", "lost")) : commit();
    await expect(redis.hset("other", large)).rejects.toMatchObject({ outcome: "rejected" });
    await expectRecords(7);
  });

  it("stay if the commit that claims them has an unknown outcome", async () => {
    const { redis, other, hooks, client } = await redisBed();
    hooks.commit = async (commit, claim) => {
      const result = await commit();
      if (claim === undefined) return result;
      throw new EngineError("OUTCOME_UNKNOWN", "lost");
    };
    // The copy's guard is due at the same date as the key.
    const chain = redis
      .multi()
      .rpush("l", ...Array(5).fill("x".repeat(800_000)))
      .expire("l", 600);
    await expect(chain.exec()).rejects.toMatchObject({ outcome: "unknown" });
    const { entries } = await client.scanPrefix("redis/0/g/");
    expect(entries.map(({ value }) => value.length > 0)).toEqual([true]);
    expect(await other.llen("l")).toBe(5);
  });

  it("go in a flush that is too large for one delete", async () => {
    const { client, redis, expectRecords } = await redisBed();
    await redis.multi().sadd("s", "a").set("k", 1).exec();
    vi.spyOn(client, "deleteRange").mockRejectedValueOnce(
      new EngineError("INVALID_REQUEST", "large"),
    );
    expect([await redis.flushdb(), await redis.dbsize()]).toEqual(["OK", 0]);
    await expectRecords(0);
  });
});

describe("a scan", () => {
  it("returns each name that stays, although others are deleted on the way", async () => {
    const { redis } = await redisBed();
    await redis
      .pipeline(
        many(350).flatMap((name) => [
          ["set", name, 1],
          ["sadd", "s", name],
        ]),
      )
      .exec();
    const members = (await redis.sscanStream("s").toArray()) as string[][];
    expect([members.length, members.flat().sort()]).toEqual([4, many(350).sort()]);
    for await (const keys of redis.scanStream({ match: "m*" })) await redis.unlink("none", ...keys);
    expect(await redis.keys("*")).toEqual(["s"]);
  });

  it("does not end a step between names with the same hash", async () => {
    const keys = [
      "n00000001a",
      "n00000002a",
      "n00000002b",
      "n00000002c",
      "n00000002d",
      "n00000003a",
    ];
    const read = async ({ from, to }, limit: number) =>
      keys
        .filter((key) => key >= from && key < to)
        .slice(0, limit)
        .map((key) => ({ key, value: "" }));
    const steps = await Promise.all([0, 2, 3].map((cursor) => scanStep(read, "n", cursor, 2)));
    expect(steps.map(([next, rows]) => [next, rows.length])).toEqual([
      ["2", 1],
      ["3", 4],
      ["0", 1],
    ]);
  });
});

it("stores keys in a format that later versions must read", async () => {
  const { client, redis } = await redisBed();
  await redis.set("user:7", "ann", "PXAT", 4e12);
  await redis.multi().hset("h", "f", "v").rpush("l", "i").zadd("z", -1.5, "m").exec();
  const { entries } = await client.scanPrefix("redis/");
  const lines = entries.map(({ key, value }) => `${Buffer.from(key)} ${Buffer.from(value)}`);
  expect(
    lines.map((line) => line.replace(/(?<=m\/|0:)[\w-]{22}/, "ID")).sort(),
  ).toMatchInlineSnapshot(`
    [
      "redis/0/k/018a5939006:user:7/$ 4000000000000:ann",
      "redis/0/k/3602fb23001:l/l 0:ID:1:0",
      "redis/0/k/39c46a9f001:h/h 0:ID:1:1",
      "redis/0/k/d772a725001:z/z 0:ID:1:0",
      "redis/0/m/ID/8000000000000 i",
      "redis/0/m/ID/n2d01f160001:m -1.5",
      "redis/0/m/ID/n9ce5e331001:f 0:v",
      "redis/0/m/ID/s4008000000000000m -1.5",
    ]
  `);
  expect(storedName("x".repeat(2_000)).slice(-43)).toMatchInlineSnapshot(
    `"XA4OpCFXHDALXfauwKEYtcPcAuBoOlRjQdXvxonfL1g"`,
  );
});
