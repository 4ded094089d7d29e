import { isEngineError } from "../../../base/errors.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { blocksCounted } from "./slow-calls.ts";

/** A process that keeps blocking must still learn that there is no host. */
const repeatsAfterBlocksMax = 3;

/**
 * Repeats a call that had no effect and timed out while a host was starting or busy, or while `caller`
 * was blocked, unless the call has a timeout of its own (rule: takeover-wait).
 */
export function acrossTakeover<T>(
  call: () => Promise<T>,
  options: { readonly timeoutMs?: unknown } | undefined,
  pausedUntilMs: () => number,
  caller?: { readonly blocks: number },
  repeatsLeft = repeatsAfterBlocksMax,
): Promise<T> {
  if (options?.timeoutMs !== undefined) return call();
  const beforeMs = pausedUntilMs();
  const blocks = caller?.blocks;
  return call().catch(async (error: unknown) => {
    if (!isUnreachable(error)) throw error;
    const wasPaused = pausedUntilMs() > beforeMs;
    if (!wasPaused) await blocksCounted(nodeClock);
    if (!wasPaused && (caller?.blocks === blocks || repeatsLeft === 0)) throw error;
    return acrossTakeover(call, options, pausedUntilMs, caller, repeatsLeft - (wasPaused ? 0 : 1));
  });
}

function isUnreachable(error: unknown): boolean {
  if (!isEngineError(error) || error.outcome !== "rejected") return false;
  return error.code === "CLUSTER_UNAVAILABLE" || error.code === "CONNECTION_TIMEOUT";
}
