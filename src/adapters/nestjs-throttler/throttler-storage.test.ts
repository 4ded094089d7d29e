import { describe, expect, it } from "vitest";
import { fakeDate, minuteMs } from "../../../test/adapters/differential.ts";
import { testEngine } from "../../../test/adapters/test-engine.ts";
import { throttlerStorage } from "./index.ts";

/** `tools/checks/interop/rate-limiters.test.ts` has the tests that load NestJS. */

const { client, newPrefix } = await testEngine();
const revision = async () => (await client.range("any")).revision;

describe("throttlerStorage", () => {
  it("writes once for each hit up to the one that starts a block, and not during it", async () => {
    const storage = throttlerStorage(client, { prefix: newPrefix() });
    const writes: number[] = [];
    for (let hit = 0; hit < 5; hit++) {
      const before = await revision();
      await storage.increment("k", minuteMs, 2, minuteMs, "default");
      writes.push((await revision()) - before);
    }
    expect(writes).toEqual([1, 1, 1, 0, 0]);
  });

  it("lets exactly the limit through a burst, and then blocks for the whole duration", async () => {
    const advance = fakeDate();
    const prefix = newPrefix();
    const storages = [1, 2, 3].map(() => throttlerStorage(client, { prefix }));
    const hit = (at: number) => storages[at % 3]!.increment("k", minuteMs, 5, 10 * minuteMs, "a");
    const burst = await Promise.all(Array.from({ length: 30 }, (_, at) => hit(at)));
    expect(burst.filter(({ isBlocked }) => !isBlocked)).toHaveLength(5);
    advance(9 * minuteMs);
    expect(await hit(0)).toMatchObject({ isBlocked: true, timeToBlockExpire: 60 });
  });

  it("counts each throttler apart", async () => {
    const storage = throttlerStorage(client, { prefix: newPrefix() });
    await storage.increment("b/k", minuteMs, 5, 0, "a");
    expect(await storage.increment("k", minuteMs, 5, 0, "a/b")).toMatchObject({ totalHits: 1 });
    expect(await storage.increment("b/k", minuteMs, 5, 0, "c")).toMatchObject({ totalHits: 1 });
  });

  it("takes its settings as digits, and refuses what would never limit anyone", async () => {
    const { increment } = throttlerStorage(client, { prefix: newPrefix() });
    const hit = (...settings: unknown[]) => increment("k", ...(settings as [1, 1, 1]), "default");
    fakeDate();
    expect(await hit("60000", "1", "5000")).toMatchObject({ timeToExpire: 60, isBlocked: false });
    expect(await hit("60000", "1", "5000")).toMatchObject({ timeToBlockExpire: 5 });
    await expect(hit("1m", 1, 0)).rejects.toThrow("ttl must be a number, 0 or more");
    await expect(hit(1, undefined, 0)).rejects.toThrow("limit must be a number, 0 or more");
  });
});
