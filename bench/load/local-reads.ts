import { stride } from "./keys.ts";
import type { LoadFigures } from "./load.ts";

/** The number of reads between clock checks. */
const burst = 256;
/** Yield regularly: a node that blocks for an election timeout loses leadership. */
const yieldEveryMs = 5;

/** Runs synchronous reads back to back for `durationMs`. */
export async function runLocalReads(
  read: (key: Uint8Array) => Uint8Array | undefined,
  keys: readonly Uint8Array[],
  durationMs: number,
): Promise<LoadFigures> {
  const startedMs = performance.now();
  let nowMs = startedMs;
  let turnedMs = startedMs;
  let at = 0;
  let operations = 0;
  let bytes = 0; // keeps the compiler from optimizing the reads away
  while (nowMs - startedMs < durationMs) {
    for (let n = 0; n < burst; n++) {
      at = (at + stride) % keys.length;
      bytes += read(keys[at]!)!.length;
    }
    operations += burst;
    nowMs = performance.now();
    if (nowMs - turnedMs < yieldEveryMs) continue;
    await new Promise((resolve) => setImmediate(resolve));
    turnedMs = performance.now();
  }
  if (bytes === 0) throw new Error("the local reads returned no data");
  return { operations, perSecond: (operations * 1000) / (performance.now() - startedMs) };
}
