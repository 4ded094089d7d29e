import { type EngineErrorCode, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { EngineClient } from "../engine-client.ts";
import { RELEASE_TIMEOUT_MS } from "../kv/release.ts";

/** How long `close` waits for in-flight work. */
const endMsMax = 5_000;
/** How often `close` checks that a node is still reachable while it waits. */
const pollIntervalMs = 500;

const silent: ReadonlySet<EngineErrorCode> = new Set([
  "CONNECTION_TIMEOUT",
  "CLUSTER_UNAVAILABLE",
  "OUTCOME_UNKNOWN",
]);

/**
 * Waits up to five seconds for the `idle` signal to abort, but stops early if no node responds.
 * Resolves to whether `idle` aborted.
 * @internal
 */
export async function endsWhileAnswered(
  client: EngineClient,
  clock: Clock,
  idle: AbortSignal,
): Promise<boolean> {
  const untilMs = clock.nowMs() + endMsMax;
  for (;;) {
    await sleep(clock, pollIntervalMs, { signal: idle }).catch(() => undefined);
    if (idle.aborted) return true;
    if (clock.nowMs() >= untilMs || !(await isReachable(client))) return idle.aborted;
  }
}

/** Whether any node is reachable, with or without a leader. */
async function isReachable(client: EngineClient): Promise<boolean> {
  try {
    await client.leaseTimeToLive(1, { consistency: "eventual", timeoutMs: RELEASE_TIMEOUT_MS });
    return true;
  } catch (error) {
    // An error response still proves that a node is reachable.
    return isEngineError(error) && !silent.has(error.code);
  }
}
