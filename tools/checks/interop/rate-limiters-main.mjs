/** A process of `rate-limiters.test.ts`. Its limiters allow 50 hits in an hour. */

import { SharedEngine } from "d-engine";
import { throttlerStorage } from "d-engine/adapters/nestjs-throttler";
import { rateLimiter } from "d-engine/adapters/rate-limiter-flexible";
import { RateLimiterRes } from "rate-limiter-flexible";
import { serveCalls } from "../../harness/serve-calls.ts";

const client = SharedEngine.start(String(process.argv[2])).then((engine) => engine.client());
const storage = throttlerStorage(client);
const limiter = rateLimiter(client, { points: 50, duration: 3_600, blockDuration: 3_600 });

async function throttle() {
  const { isBlocked, totalHits } = await storage.increment("k", 3_600_000, 50, 3_600_000, "a");
  return isBlocked ? null : totalHits;
}

function consume() {
  return limiter.consume("k").then(
    ({ consumedPoints }) => consumedPoints,
    (error) => (error instanceof RateLimiterRes ? null : Promise.reject(error)),
  );
}

export class Limiters {
  /**
   * Hits both limiters `length` times at once. Returns each hit's count, or `null` if it was refused.
   * @param {number} length
   */
  async hit(length) {
    const bursts = [throttle, consume].map((one) => Promise.all(Array.from({ length }, one)));
    const [throttler, flexible] = await Promise.all(bursts);
    return { throttler, flexible };
  }
}

serveCalls([new Limiters()]);
