import { type Clock, type EngineErrorCode, isEngineError, sleep } from "@d-engine/core";
import type { EngineClient } from "../engine-client.js";
import { RELEASE_TIMEOUT_MS } from "../kv/release.js";

/** How long work under way may take when what it belongs to is closed, */
const endMsMax = 5_000;
/** and how often it is looked whether any node can still answer it. */
const lookEveryMs = 500;

const silent: ReadonlySet<EngineErrorCode> = new Set([
  "CONNECTION_TIMEOUT",
  "CLUSTER_UNAVAILABLE",
  "OUTCOME_UNKNOWN",
]);

/**
 * Waits for `idle` to abort, for five seconds at most, and as long as any node answers. Resolves to
 * whether it did.
 * @internal
 */
export async function endsWhileAnswered(
  client: EngineClient,
  clock: Clock,
  idle: AbortSignal,
): Promise<boolean> {
  const untilMs = clock.nowMs() + endMsMax;
  for (;;) {
    await sleep(clock, lookEveryMs, { signal: idle }).catch(() => undefined);
    if (idle.aborted) return true;
    if (clock.nowMs() >= untilMs || !(await isAnswered(client))) return idle.aborted;
  }
}

/** Whether a node can be reached, also one that knows no leader. */
async function isAnswered(client: EngineClient): Promise<boolean> {
  try {
    await client.leaseTimeToLive(1, { consistency: "eventual", timeoutMs: RELEASE_TIMEOUT_MS });
    return true;
  } catch (error) {
    // Whoever refuses a read is there.
    return isEngineError(error) && !silent.has(error.code);
  }
}
