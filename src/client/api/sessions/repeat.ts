import { EngineError, type EngineErrorCode, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { Standby } from "../kv/standby.ts";
import { isStoreFull, RETRY_PAUSE_FIRST_MS, RETRY_PAUSE_MAX_MS, retriesAfter } from "../retry.ts";

export interface RepeatOptions {
  readonly clock: Clock;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  /** Stops further retries when aborted. */
  readonly over?: AbortSignal;
  /**
   * Returns how far the deadline has been pushed back so far. If this is set, a timer that fires late
   * also pushes it back, because the response may have been waiting while this process was blocked.
   */
  readonly extraMs?: (() => number) | undefined;
  /** When the first attempt times out, if the caller has already started it. */
  readonly firstDueMs?: number | undefined;
}

/** Returns a function that measures for how long the host has been paused since this call. */
export function pausesFromNow(standby: Standby | undefined): (() => number) | undefined {
  if (standby === undefined) return undefined;
  const beforeMs = standby.pausedMs;
  return () => standby.pausedMs - beforeMs;
}

/**
 * Timeout of the first attempt. It doubles on each retry, because waiting for a slow disk is better
 * than appending another log entry.
 */
const attemptTimeoutMs = 1_000;

/**
 * Errors from the state machine. They are final, because any earlier attempt either was not applied
 * or got the same result (rule: exactly-once-sessions).
 */
const finalCodes: ReadonlySet<EngineErrorCode> = new Set([
  "KEY_NOT_FOUND",
  "LEASE_NOT_FOUND",
  "LEASE_EXISTS",
  "COMPACTED",
]);

/** Errors that are retried only if an earlier attempt's outcome is still unknown. */
const retryableWhenInDoubt: ReadonlySet<EngineErrorCode> = new Set([
  "DISK_FULL",
  "INVALID_RESPONSE",
]);

/**
 * Retries an idempotent request until it gets a result. Once a response has been lost, the outcome
 * stays unknown unless a later result comes from the state machine itself.
 */
export async function repeat<T>(
  attempt: (timeoutMs: number, count: number) => Promise<T>,
  { clock, deadlineMs, extraMs, firstDueMs, signal, over }: RepeatOptions,
): Promise<T> {
  let blockedMs = 0;
  const noteLateness = (dueMs: number): void => {
    if (extraMs !== undefined) blockedMs += Math.max(0, clock.nowMs() - dueMs);
  };
  const leftMs = (): number => deadlineMs + blockedMs + (extraMs?.() ?? 0) - clock.nowMs();
  let inDoubt = false;
  for (let count = 0; ; count += 1) {
    const timeoutMs = attemptMs(count, leftMs());
    const dueMs = (count === 0 ? firstDueMs : undefined) ?? clock.nowMs() + timeoutMs;
    try {
      return await attempt(timeoutMs, count);
    } catch (error) {
      noteLateness(dueMs);
      signal?.throwIfAborted();
      if (!isEngineError(error) || finalCodes.has(error.code)) throw error;
      inDoubt ||= error.outcome === "unknown";
      const isRetryable = isStoreFull(error)
        ? inDoubt
        : retriesAfter(error.code) || (inDoubt && retryableWhenInDoubt.has(error.code));
      const pauseMs = Math.max(
        error.retryAfterMs ?? 0,
        Math.min(RETRY_PAUSE_MAX_MS, RETRY_PAUSE_FIRST_MS * doublings(count)),
      );
      if (!isRetryable || over?.aborted || pauseMs >= leftMs()) {
        throw inDoubt ? unknownAfter(error, count + 1) : error;
      }
      const resumeMs = clock.nowMs() + pauseMs;
      await sleep(clock, pauseMs, { signal });
      noteLateness(resumeMs);
    }
  }
}

/** Returns the timeout of the attempt after `count` earlier ones. */
export function attemptMs(count: number, leftMs: number): number {
  return Math.min(Math.max(1, leftMs), attemptTimeoutMs * doublings(count));
}

function doublings(count: number): number {
  return 2 ** Math.min(count, 16);
}

function unknownAfter(error: EngineError, attempts: number): EngineError {
  // Keep the error code if the session or client ended. Report any other error as a lost response.
  const isEnd = error.code === "SESSION_EXPIRED" || error.code === "CLOSED";
  return new EngineError(
    isEnd ? error.code : "OUTCOME_UNKNOWN",
    `${error.message}; sent ${attempts} times and a response may have been lost, so the write may or may not have taken effect`,
    { cause: error, outcome: "unknown" },
  );
}
