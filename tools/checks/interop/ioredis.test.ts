// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis, type RedisOptions } from "ioredis";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { findValkey, startValkey, type ValkeyServer } from "../../../bench/peers/valkey-server.ts";
import { redisClass } from "../../../src/adapters/ioredis/index.ts";
import { EmbeddedEngine } from "../../../src/index.ts";
import { repeats } from "../thorough.ts";
import { reportSkipped } from "./foreign-client.ts";
import { compareReplies } from "./ioredis/compare-replies.ts";
import { SCENARIOS } from "./ioredis/scenarios.ts";

const hasRedis = findValkey() !== undefined;
if (!hasRedis) reportSkipped("ioredis", "no valkey-server or redis-server (Debian: redis-server)");

const firstSeed = Number(process.env.SEED ?? 1);
const seeds = Array.from(
  { length: Number(process.env.SEEDS ?? repeats(6)) },
  (_, at) => firstSeed + at,
);

describe.skipIf(!hasRedis)("redisClass beside ioredis", { timeout: 120_000 }, () => {
  let folder: string;
  let server: ValkeyServer;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "ioredis-"));
    server = await startValkey(folder, { isDurable: false });
  });

  afterAll(async () => {
    await server?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  });

  /** Returns a function for each side that makes a new object. Both sides are empty. */
  async function sides() {
    const engine = await EmbeddedEngine.startInMemory();
    onTestFinished(() => engine.close());
    const makers = [Redis, redisClass(engine.client())].map(
      (Class) =>
        (options: RedisOptions = {}) => {
          const redis = new Class(server.port, "127.0.0.1", options);
          onTestFinished(() => redis.disconnect());
          return redis;
        },
    );
    // Only a hash that counts as small keeps the order of its fields.
    await makers[0]!()
      .pipeline()
      .flushall()
      .config("SET", "hash-max-listpack-value", 10_000)
      .exec();
    return makers;
  }

  it.each(seeds)("gives the same replies and errors with seed %i", async (seed) => {
    const options = { stringNumbers: seed % 2 === 1, keyPrefix: seed % 3 === 1 ? "ä:" : "" };
    const [theirs, ours] = (await sides()).map((make) => make(options));
    // While ioredis connects, it adds a `select` of its own after one that fails.
    await theirs!.ping();
    const difference = await compareReplies(theirs!, ours!, seed, 250);
    if (difference !== undefined) expect.fail(`replay with SEED=${seed} SEEDS=1\n${difference}`);
  });

  it.each(Object.entries(SCENARIOS))("%s in the same way", async (_, scenario) => {
    const [theirs, ours] = await sides();
    expect(await scenario(ours!)).toEqual(await scenario(theirs!));
  });
});
