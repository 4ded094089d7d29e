// @group interop
import * as fc from "fast-check";
import {
  BurstyRateLimiter,
  type RateLimiterAbstract,
  RateLimiterMemory,
  RateLimiterRes,
  RateLimiterUnion,
} from "rate-limiter-flexible";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  expectSameResults,
  fakeDate,
  oddNames,
  operation,
} from "../../../test/adapters/differential.ts";
import { testEngine } from "../../../test/adapters/test-engine.ts";
import { type RateLimiterOptions, rateLimiter } from "./index.ts";

const { client, newPrefix } = await testEngine();
const limiterOf = (options: Partial<RateLimiterOptions> = {}) =>
  rateLimiter(client, { prefix: newPrefix(), points: 1, duration: 60, ...options });

describe("rateLimiter", () => {
  it("gives the same results as RateLimiterMemory", async () => {
    const advance = fakeDate();
    const memories: RateLimiterMemory[] = [];
    const key = fc.constantFrom("k", "k", "k", "k", "k", "k", "k", "k", 7, ...oddNames);
    const [points, seconds] = [fc.integer({ min: 1, max: 3 }), fc.constantFrom(0, 30, 600)];
    // The library's stores differ from its memory in `isFirstInDuration` of a refusal.
    const refusal = (res: RateLimiterRes) => ({ ...res.toJSON(), isFirstInDuration: "refused" });
    type Limiter = RateLimiterAbstract;
    const consume = operation("consume", [key, points], (one: Limiter, key, points) =>
      one.consume(key, points).catch(refusal),
    );
    await expectSameResults<Limiter, RateLimiterOptions>({
      settings: fc.record({ points, duration: seconds, blockDuration: seconds }),
      create: (settings) => {
        memories.unshift(new RateLimiterMemory(settings));
        return [limiterOf(settings), memories[0]!];
      },
      // The memory removes its entries with timers, which the fake date does not fire.
      wait: async (ms) => {
        advance(ms);
        for (const { key, expiresAt } of memories[0]!.dump().storage)
          if (expiresAt && expiresAt <= Date.now()) await memories[0]!.delete(key);
      },
      operations: [
        ...[consume, consume, consume],
        operation("consume for", [key, seconds], (one, key, customDuration) =>
          one.consume(key, 1, { customDuration }).catch(refusal),
        ),
        operation("penalty", [key, points], (one, key, points) => one.penalty(key, points)),
        operation("reward", [key, points], (one, key, points) => one.reward(key, points)),
        operation("get", [key], (one, key) => one.get(key)),
        operation("set", [key, points, seconds], (one, ...given) => one.set(...given)),
        operation("block", [key, seconds], (one, ...given) => one.block(...given)),
        operation("delete", [key], (one, key) => one.delete(key)),
      ],
    });
  });

  it("works in the library's wrappers, which check its class and that of its refusals", async () => {
    const union = new RateLimiterUnion(limiterOf({ keyPrefix: "a" }), limiterOf({ points: 9 }));
    await union.consume("k");
    await expect(union.consume("k")).rejects.toEqual({ a: expect.any(RateLimiterRes) });
    const bursty = new BurstyRateLimiter(limiterOf(), limiterOf());
    await bursty.consume("k");
    await bursty.consume("k");
    await expect(bursty.consume("k")).rejects.toBeInstanceOf(RateLimiterRes);
  });

  it("turns to the insurance when the engine fails, but not when the points are used up", async () => {
    const insuranceLimiter = new RateLimiterMemory({ points: 5, duration: 0 });
    const limiter = limiterOf({ insuranceLimiter });
    await limiter.consume("k");
    await expect(limiter.consume("k")).rejects.toMatchObject({ consumedPoints: 2 });
    const reads = vi.spyOn(client, "getMulti").mockRejectedValue(new Error("unreachable"));
    onTestFinished(() => reads.mockRestore());
    expect(await limiter.consume("k")).toMatchObject({ remainingPoints: 4 });
  });

  it("takes points as digits, and refuses fractions", async () => {
    const limiter = limiterOf({ points: 9 });
    await limiter.consume("k", "2" as never);
    expect(await limiter.consume("k", "2" as never)).toMatchObject({ consumedPoints: 4 });
    await expect(limiter.consume("j", 0.5)).rejects.toThrow("points must be an integer, got 0.5");
  });
});
