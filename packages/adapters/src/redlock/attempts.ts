import type { EngineClient } from "@d-engine/client";
import { AbstractKvClient, LeaseTime } from "@d-engine/client/internal";
import { isPassing } from "@d-engine/coordination/internal";
import { sleep } from "@d-engine/core";
import { ExecutionError, type ExecutionStats, ResourceLockedError } from "./errors.js";
import type { Settings } from "./settings.js";

/** The result of one transaction. */
export interface Applied {
  /** Number of resources that the transaction applied to. */
  readonly count: number;
  readonly revision: number;
}

export interface Operation {
  readonly client: EngineClient;
  readonly settings: Settings;
  /** Total number of resources. */
  readonly wanted: number;
  /** Must be idempotent. */
  readonly attempt: () => Promise<Applied>;
  /** Whether to retry when another lock holds the resources. */
  readonly mayBecomeFree: boolean;
  /** Stops further retries. */
  readonly signal?: AbortSignal | undefined;
  /** Called for each failed attempt. */
  readonly onError: (error: Error) => void;
}

export interface Success extends Applied {
  readonly attempts: readonly Promise<ExecutionStats>[];
  /** When the successful attempt was sent, on the client's `LeaseTime` clock. */
  readonly sentMs: number;
}

/** Retries an operation as often as the settings allow, then rejects with an `ExecutionError`. */
export async function repeat(operation: Operation): Promise<Success> {
  const { client, settings, wanted, attempt, mayBecomeFree, signal = never, onError } = operation;
  const { retryCount, retryDelay, retryJitter } = settings;
  const clock = AbstractKvClient.clockOf(client);
  const attempts: Promise<ExecutionStats>[] = [];
  for (;;) {
    const sentMs = LeaseTime.of(clock).nowMs();
    let failure: Error;
    try {
      const applied = await attempt();
      if (applied.count === wanted) {
        attempts.push(Promise.resolve(statsOf(client, undefined)));
        return { ...applied, attempts, sentMs };
      }
      failure = new ResourceLockedError(
        `the operation applied to ${applied.count} of ${wanted} resources`,
      );
    } catch (error) {
      failure = error instanceof Error ? error : new Error(String(error));
    }
    attempts.push(Promise.resolve(statsOf(client, failure)));
    onError(failure);
    const isLocked = failure instanceof ResourceLockedError;
    const isRetryable = isLocked ? mayBecomeFree : isPassing(failure);
    const isLast = retryCount !== -1 && attempts.length > retryCount;
    if (isLast || !isRetryable || signal.aborted) {
      const what = isLocked ? "the resources are locked" : failure.message;
      throw new ExecutionError(`failed after ${attempts.length} attempts: ${what}`, attempts, {
        cause: failure,
      });
    }
    const delayMs = Math.max(0, retryDelay + (Math.random() * 2 - 1) * retryJitter);
    await sleep(clock, delayMs, { signal }).catch(() => undefined);
  }
}

const never = new AbortController().signal;

function statsOf(client: EngineClient, error: Error | undefined): ExecutionStats {
  return {
    membershipSize: 1,
    quorumSize: 1,
    votesFor: new Set(error === undefined ? [client] : []),
    votesAgainst: new Map(error === undefined ? [] : [[client, error]]),
  };
}
