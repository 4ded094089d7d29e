import { crc32 } from "node:zlib";
import type { Clock } from "../../base/ports/clock.ts";
import { Backoff } from "../../base/timing/backoff.ts";

/** Returns the retry backoff that all coordination recipes use. */
export function retryBackoff(clock: Clock): Backoff {
  const jitter = (): number => spread(clock.nowMs() + backoff.failures);
  const backoff: Backoff = new Backoff({ firstMs: 50, maxMs: 5_000 }, jitter);
  return backoff;
}

/**
 * Returns a pseudorandom number in [0, 1). It differs between processes, whose clocks differ by
 * fractions of a millisecond, but is deterministic with a test clock.
 */
export function spread(seed: number | string): number {
  return crc32(String(seed)) / 2 ** 32;
}
