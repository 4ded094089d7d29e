// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { findValkey, startValkey, type ValkeyServer } from "../../../bench/peers/valkey-server.ts";
import { seed as runSeed } from "../seed.ts";
import { repeats } from "../thorough.ts";
import { compareSeed } from "./bullmq/comparison.ts";
import { reportSkipped } from "./foreign-client.ts";

const stepsPerSeed = 80;

const drawn = `${runSeed}-${runSeed + repeats(10) - 1}`;
/** `BULLMQ_SEEDS=17` runs one seed, and `BULLMQ_SEEDS=100-500` a range. */
const [first = 1, last = first] = (process.env.BULLMQ_SEEDS ?? drawn).split("-").map(Number);
/** In seed 7, a job ends and asks for the next while a delayed job is due. */
const pinned = process.env.BULLMQ_SEEDS === undefined ? [7] : [];
const range = Array.from({ length: last - first + 1 }, (_, at) => first + at);
const seeds = [...new Set([...range, ...pinned])];

const hasRedis = findValkey() !== undefined;
if (!hasRedis) reportSkipped("BullMQ", "no valkey-server or redis-server (Debian: redis-server)");

describe.skipIf(!hasRedis)("BullMQ on d-engine and on Redis", () => {
  let folder: string;
  let redis: ValkeyServer;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "d-engine-bullmq-"));
    redis = await startValkey(folder, { isDurable: false });
  });

  afterAll(async () => {
    await redis?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  });

  it.each(seeds)(
    "have the same results, jobs and events after each step of seed %i",
    { timeout: 180_000 },
    async (seed) => {
      const report = await compareSeed(redis.port, seed, stepsPerSeed);
      if (report !== undefined) expect.fail(report);
    },
  );
});
