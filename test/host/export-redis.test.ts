import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Redis } from "ioredis";
import { describe, expect, it, onTestFinished } from "vitest";
import { redisClass } from "../../src/adapters/ioredis/index.ts";
import { NAMED_FOLDERS } from "../../src/client/api/admin/permission-target.ts";
import type { EngineClient } from "../../src/client/index.ts";
import { exportKeys, importKeys } from "../../src/index.ts";
import { temporaryDirectory } from "./engine-in.ts";
import { contentsOf, exportedLines, lineOf, memoryEngine } from "./export-tools.ts";

const longName = "é".repeat(2_000);

async function store(prefix = "redis/", config?: Parameters<typeof memoryEngine>[0]) {
  const engine = await memoryEngine(config);
  const client = engine.client();
  const redis = new (redisClass(client, { prefix }))({ db: 12 });
  onTestFinished(() => redis.disconnect());
  return { engine, client, redis };
}

async function fill(redis: Redis): Promise<void> {
  await redis
    .multi()
    .zadd("points", 10, "a", 20, "b")
    .sadd("admins", "a", "b")
    .hset(longName, { a: "1", b: "2" })
    .lpush("recent", "b", "a")
    .set("motto", "old")
    .sadd("deleted", "a")
    .expire("deleted", 3_600)
    .exec();
}

async function change(redis: Redis): Promise<void> {
  await redis.multi().zadd("points", 99, "a").srem("admins", "b").hset(longName, "c", "3").exec();
  await redis
    .multi()
    .del("recent", "motto", "deleted")
    .set("recent", "new")
    .sadd("motto", "new")
    .exec();
}

/** Reads each key by its type, and checks that a collection has as many members as it says. */
async function dump(redis: Redis): Promise<Record<string, unknown>> {
  const read = {
    string: async (key: string) => [[await redis.get(key)], 1],
    set: async (key: string) => [(await redis.smembers(key)).sort(), await redis.scard(key)],
    list: async (key: string) => [await redis.lrange(key, 0, -1), await redis.llen(key)],
    hash: async (key: string) => [Object.entries(await redis.hgetall(key)), await redis.hlen(key)],
    zset: async (key: string) => [
      await redis.zrangebyscore(key, "-inf", "+inf"),
      await redis.zcard(key),
    ],
  };
  const all: Record<string, unknown> = {};
  for (const key of await redis.keys("*")) {
    const type = (await redis.type(key)) as keyof typeof read;
    const [members, size] = await read[type](key);
    expect(members).toHaveLength(size as number);
    all[key] = { type, members, expiresAt: await redis.pexpiretime(key) };
  }
  return all;
}

const countOf = async (client: EngineClient) => (await contentsOf(client)).size;

describe("an import of Redis keys", () => {
  it.each(["redis/", "", "tenant-7"])(
    "replaces whole keys under the prefix %j, and leaves nothing of the old ones",
    async (prefix) => {
      const { engine, client, redis } = await store(prefix);
      await fill(redis);
      const [before, keys, lines] = [
        await dump(redis),
        await countOf(client),
        await exportedLines(engine.admin),
      ];
      await change(redis);
      // The one key that is not written is the garbage entry, which the import derives.
      expect(await importKeys(client, lines)).toMatchObject({ written: keys - 1, kept: 1 });
      expect([await dump(redis), await countOf(client)]).toEqual([before, keys]);
    },
  );

  it("keeps whole keys with keepExisting, and adds the missing ones", async () => {
    const { engine, client, redis } = await store();
    await fill(redis);
    const [{ deleted }, lines] = [await dump(redis), await exportedLines(engine.admin)];
    await change(redis);
    const [changed, keys] = [await dump(redis), await countOf(client)];
    const { written, kept } = await importKeys(client, lines, { keepExisting: true });
    expect([written, written + kept]).toEqual([2, lines.length - 2]);
    expect([await dump(redis), await countOf(client)]).toEqual([{ ...changed, deleted }, keys + 3]);
  });

  it.each([true, false])(
    "does not mix with a key that was renamed, with keepExisting %s",
    async (keepExisting) => {
      const { engine, client, redis } = await store();
      await redis.sadd("old", "a", "b");
      const lines = await exportedLines(engine.admin);
      await redis.rename("old", "new");
      await importKeys(client, lines, { keepExisting });
      await redis.srem("old", "a");
      expect(await dump(redis)).toMatchObject({
        old: { members: ["b"] },
        new: { members: ["a", "b"] },
      });
    },
  );

  it("changes no collection if it stops among the members, and cleans up when it is repeated", async () => {
    const { engine, client, redis } = await store();
    await redis.sadd("many", ...Array.from({ length: 900 }, (_, at) => at));
    const [before, lines] = [await dump(redis), await exportedLines(engine.admin)];
    await redis.srem("many", 0, 1, 2);
    const changed = await dump(redis);
    await expect(importKeys(client, lines.slice(0, 700))).rejects.toMatchObject({
      outcome: "unknown",
    });
    expect(await dump(redis)).toEqual(changed);
    await importKeys(client, lines);
    expect([await dump(redis), await countOf(client)]).toEqual([before, 901]);
  });

  it("keeps a key that the application creates while its members arrive", async () => {
    const [source, { client, redis }] = [await store(), await store()];
    await source.redis.sadd("admins", "a", "b");
    const lines = await exportedLines(source.engine.admin);
    async function* racing() {
      yield* lines;
      await redis.sadd("admins", "c");
    }
    expect(await importKeys(client, racing(), { keepExisting: true })).toMatchObject({
      written: 0,
      kept: 3,
    });
    expect([await redis.smembers("admins"), await countOf(client)]).toEqual([["c"], 2]);
  });

  it("fits a store with small transactions", async () => {
    const [source, { client, redis }] = [
      await store(),
      await store("redis/", { txnOperationsMax: 16 }),
    ];
    for (let at = 0; at < 20; at++) await source.redis.zadd(`z${at}`, 1, "a", 2, "b");
    await importKeys(client, await exportedLines(source.engine.admin));
    expect(await dump(redis)).toEqual(await dump(source.redis));
  });

  it.each(["k/", "m/"])(
    "refuses an export that has only %s, and changes nothing",
    async (folder) => {
      const { engine, client, redis } = await store();
      await fill(redis);
      const file = join(temporaryDirectory(), "part.jsonl");
      await exportKeys(engine.admin, file, { prefix: `redis/12/${folder}` });
      await change(redis);
      const changed = await contentsOf(client);
      await expect(importKeys(client, file)).rejects.toMatchObject({
        outcome: "rejected",
        message: expect.stringContaining('export all keys under "redis/12/"'),
      });
      expect(await contentsOf(client)).toEqual(changed);
    },
  );

  it("takes other keys of the same shape for ordinary ones", async () => {
    const { client } = await store();
    const id = "a".repeat(22);
    const keys = [`app/1/g/000000000000${id}`, "app/1/k/00000000001:a/s", `app/2/m/${id}/a`];
    await importKeys(
      client,
      keys.map((key) => lineOf({ key, value: "mine" })),
    );
    expect([...(await contentsOf(client)).keys()]).toEqual(keys);
  });
});

it("has a unit in the manual for every recipe and adapter", () => {
  const page = readFileSync(join(import.meta.dirname, "../../docs/reference/export.md"), "utf8");
  const units = page.slice(page.indexOf("## Units"), page.indexOf("## Imported jobs"));
  const adapters = globSync("*/index.ts", { cwd: join(import.meta.dirname, "../../src/adapters") });
  const features = [...Object.keys(NAMED_FOLDERS), ...adapters.map((file) => dirname(file))];
  expect(features.filter((name) => !units.includes(`\`${name}\``))).toEqual([]);
});
