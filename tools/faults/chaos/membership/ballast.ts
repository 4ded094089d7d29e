import { setTimeout as pause } from "node:timers/promises";
import { connectLazily, isEngineError } from "d-engine/client";

/** Enough data for a snapshot of more than one chunk, and twice as much as the smallest cache. */
const keys = 512;
const valueBytes = 4096;
const pauseMs = 30;
const timeoutMs = 1_000;

/**
 * Grows logs and snapshots by writing keys that are separate from the checked workload, and reads
 * old ones. Resolves with the number of acknowledged puts.
 */
export async function runBallast(
  endpoints: readonly string[],
  signal: AbortSignal,
): Promise<number> {
  await using client = connectLazily(endpoints, { timeoutMs });
  let written = 0;
  for (let put = 0; !signal.aborted; put++) {
    try {
      await client.put(`ballast/${put % keys}`, new Uint8Array(valueBytes).fill(put));
      written += 1;
      await client.get(`ballast/${(put * 7) % keys}`);
    } catch (error) {
      if (!isEngineError(error)) throw error;
    }
    await pause(pauseMs);
  }
  return written;
}
