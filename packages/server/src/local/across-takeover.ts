import { isEngineError } from "@d-engine/core";

/**
 * Repeats a call that had no effect and timed out while a host was starting or busy, unless the call
 * has a timeout of its own (rule: takeover-wait).
 */
export function acrossTakeover<T>(
  call: () => Promise<T>,
  options: { readonly timeoutMs?: unknown } | undefined,
  pausedUntilMs: () => number,
): Promise<T> {
  if (options?.timeoutMs !== undefined) return call();
  const beforeMs = pausedUntilMs();
  return call().catch((error: unknown) => {
    if (!isUnreachable(error) || pausedUntilMs() <= beforeMs) throw error;
    return acrossTakeover(call, options, pausedUntilMs);
  });
}

function isUnreachable(error: unknown): boolean {
  if (!isEngineError(error) || error.outcome !== "rejected") return false;
  return error.code === "CLUSTER_UNAVAILABLE" || error.code === "CONNECTION_TIMEOUT";
}
