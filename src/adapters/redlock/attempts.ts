import { isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { LeaseTime } from "../../client/api/kv/lease-time.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { ExecutionError, type ExecutionStats, ResourceLockedError } from "./errors.ts";
import type { Settings } from "./settings.ts";

/** The result of one transaction. */
export interface Applied {
  /** Whether the transaction applied to the resources. It applies to all of them or to none. */
  readonly succeeded: boolean;
  readonly revision: number;
}

/** The `Redlock` that runs an operation. */
export interface Caller {
  readonly client: EngineClient;
  readonly settings: Settings;
  /** Called for each failed attempt. */
  readonly onError: (error: Error) => void;
}

export interface Operation {
  /** Must be idempotent. `isInDoubt` is true if an earlier attempt may have been applied. */
  readonly attempt: (isInDoubt: boolean) => Promise<Applied>;
  /** An attempt fails if its response takes this long, because the lock has expired by then. */
  readonly validMs?: number | undefined;
  /** Called before the operation rejects, if one of its attempts may have been applied. */
  readonly undo?: () => Promise<unknown>;
  /** Whether to retry when another lock holds the resources. */
  readonly mayBecomeFree: boolean;
  /** Stops further retries. */
  readonly signal?: AbortSignal | undefined;
}

export interface Success extends Applied {
  readonly attempts: readonly Promise<ExecutionStats>[];
  /** When the successful attempt was sent, on the client's `LeaseTime` clock. */
  readonly sentMs: number;
}

/** Retries an operation as often as the settings allow, then rejects with an `ExecutionError`. */
export async function repeat(
  { client, settings, onError }: Caller,
  operation: Operation,
): Promise<Success> {
  const { attempt, mayBecomeFree, signal = never } = operation;
  const { retryCount, retryDelay, retryJitter } = settings;
  const attemptsMax = retryCount === -1 ? Number.POSITIVE_INFINITY : retryCount + 1;
  const clock = AbstractKvClient.clockOf(client);
  const time = LeaseTime.of(clock);
  const attempts: Promise<ExecutionStats>[] = [];
  /** The failure of the latest attempt that may have been applied. */
  let inDoubt: Error | undefined;
  for (;;) {
    const sentMs = time.nowMs();
    let failure: Error;
    try {
      const applied = await attempt(inDoubt !== undefined);
      checkApplied(applied, time.nowMs() - sentMs, operation);
      attempts.push(Promise.resolve(statsOf(client, undefined)));
      return { succeeded: true, revision: applied.revision, attempts, sentMs };
    } catch (error) {
      failure = error instanceof Error ? error : new Error(String(error));
    }
    attempts.push(Promise.resolve(statsOf(client, failure)));
    onError(failure);
    const isLate = failure instanceof LateResponseError;
    if (isLate || (isEngineError(failure) && failure.outcome === "unknown")) inDoubt = failure;
    const isLocked = failure instanceof ResourceLockedError;
    const isRetryable = isLocked ? mayBecomeFree : isLate || isPassing(failure);
    if (!(isRetryable && attempts.length < attemptsMax) || signal.aborted) {
      if (inDoubt !== undefined) await operation.undo?.().catch(onError);
      // A rejected attempt must not hide that an earlier one may still take effect.
      const cause = isLocked ? failure : (inDoubt ?? failure);
      const message = `failed after ${attempts.length} attempts: ${cause.message}`;
      throw new ExecutionError(message, attempts, { cause });
    }
    const delayMs = Math.max(0, retryDelay + (Math.random() * 2 - 1) * retryJitter);
    await sleep(clock, delayMs, { signal }).catch(() => undefined);
  }
}

/** The lock was granted, but had expired when the response arrived. */
class LateResponseError extends Error {}

function checkApplied({ succeeded }: Applied, tookMs: number, operation: Operation): void {
  const { mayBecomeFree, validMs = Number.POSITIVE_INFINITY } = operation;
  if (!succeeded) {
    throw new ResourceLockedError(
      mayBecomeFree ? "the resources are locked" : "the lock has expired or was released",
    );
  }
  if (tookMs < validMs) return;
  throw new LateResponseError(
    `the response took ${Math.round(tookMs)} ms, but the lock was valid for only ${validMs} ms; ` +
      "use a longer duration",
  );
}

const never = new AbortController().signal;

function statsOf(client: EngineClient, error: Error | undefined): ExecutionStats {
  const votesFor = new Set<EngineClient>();
  const votesAgainst = new Map<EngineClient, Error>();
  if (error === undefined) votesFor.add(client);
  else votesAgainst.set(client, error);
  return { membershipSize: 1, quorumSize: 1, votesFor, votesAgainst };
}
