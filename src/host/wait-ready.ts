import { checkTimeout } from "../base/check-timeout.ts";
import { EngineError } from "../base/errors.ts";
import { declareOptions } from "../client/api/arguments/declare-call.ts";
import type { ChangeSource } from "../client/api/changes.ts";
import { CALL_CHECKS, type LeaderInfo } from "../client/api/client-types.ts";
import { systemClock } from "../client/api/system-clock.ts";

/** Options for `waitReady`. */
export interface WaitReadyOptions {
  /**
   * The maximum time to wait, in milliseconds. Must be positive; `Infinity` disables the timeout.
   * @defaultValue 30000
   */
  readonly timeoutMs?: number;
  /** Cancels the wait, which then rejects with `signal.reason`. */
  readonly signal?: AbortSignal;
}

const checkWaitReady = declareOptions<WaitReadyOptions>("waitReady", CALL_CHECKS);

/** Callbacks that explain, for a timeout error, why the node is not ready. */
export interface NotReadyReasons {
  /** Describes what prevents the node from participating in its cluster, if anything. */
  readonly waitsFor?: (() => string | undefined) | undefined;
  /** Whether a leader exists but this node, whose vote the cluster needs, is not a voter yet. */
  readonly awaitsVote: () => boolean;
}

/** Resolves once `source` knows a leader. Rejects on timeout, abort or engine shutdown. */
export async function waitReady(
  source: ChangeSource<LeaderInfo | undefined>,
  failure: () => Error | undefined,
  options: WaitReadyOptions | undefined,
  reasons?: NotReadyReasons,
): Promise<LeaderInfo> {
  checkWaitReady(options);
  const signal = options?.signal;
  const timeoutMs = checkTimeout(options?.timeoutMs ?? waitReadyTimeoutMs);
  signal?.throwIfAborted();
  let cleanUp: (() => void) | undefined;
  const ready = new Promise<LeaderInfo>((resolve, reject) => {
    const check = (): void => {
      if (source.current !== undefined) resolve(source.current);
      else if (source.ended) reject(engineEnded(failure()));
    };
    const unsubscribe = source.subscribe(check);
    // This timer may be the only thing that keeps the process alive.
    const timer = systemClock.setTimer(timeoutMs, () => reject(notReady(timeoutMs, reasons)));
    const onAbort = (): void => reject(signal?.reason);
    signal?.addEventListener("abort", onAbort);
    cleanUp = () => {
      unsubscribe();
      timer.cancel();
      signal?.removeEventListener("abort", onAbort);
    };
    check();
  });
  try {
    return await ready;
  } finally {
    cleanUp?.();
  }
}

const waitReadyTimeoutMs = 30_000;

function notReady(timeoutMs: number, reasons: NotReadyReasons | undefined): EngineError {
  const waitsFor =
    reasons?.waitsFor?.() ??
    'are enough members running? If a majority is permanently lost, see "d-engine rescue --help"';
  const message = reasons?.awaitsVote()
    ? `this node is replacing a lost member and did not become a voter within ${timeoutMs} ms: it is still catching up`
    : `no leader was elected within ${timeoutMs} ms; ${waitsFor}`;
  return new EngineError("CLUSTER_UNAVAILABLE", message);
}

function engineEnded(failure: Error | undefined): EngineError {
  if (failure === undefined)
    return new EngineError("CLOSED", "the engine was closed before it was ready");
  return new EngineError("CLOSED", `the engine stopped before it was ready: ${failure.message}`, {
    cause: failure,
  });
}
