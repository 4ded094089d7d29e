import type { LeaderInfo } from "@d-engine/client";
import {
  CALL_CHECKS,
  type ChangeSource,
  declareOptions,
  systemClock,
} from "@d-engine/client/internal";
import { checkTimeout, EngineError } from "@d-engine/core";

/** Bounds of `waitReady`. */
export interface WaitReadyOptions {
  /**
   * Milliseconds to wait at most, any number above 0; `Infinity`: as long as it takes.
   * @defaultValue 30000
   */
  readonly timeoutMs?: number;
  /** Aborting rejects with `signal.reason`. */
  readonly signal?: AbortSignal;
}

const checkWaitReady = declareOptions<WaitReadyOptions>("waitReady", CALL_CHECKS);

/** What an error says that ends the wait. */
export interface Hindrances {
  /** What keeps the node from taking part in its cluster, if anything does. */
  readonly waitsFor?: (() => string | undefined) | undefined;
  /** Whether there is a leader, and the node is about to get a vote that the cluster needs. */
  readonly awaitsVote: () => boolean;
}

/** Resolves as soon as `source` knows a leader; rejects when time, signal or engine end first. */
export async function waitReady(
  source: ChangeSource<LeaderInfo | undefined>,
  failure: () => Error | undefined,
  options: WaitReadyOptions | undefined,
  hindrances?: Hindrances,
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
    // It keeps the process alive while it waits, which nothing else may do.
    const timer = systemClock.setTimer(timeoutMs, () => reject(notReady(timeoutMs, hindrances)));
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

function notReady(timeoutMs: number, hindrances: Hindrances | undefined): EngineError {
  const waitsFor = hindrances?.waitsFor?.() ?? "are enough members running?";
  const message = hindrances?.awaitsVote()
    ? `this node takes the place of a lost one, and could not vote within ${timeoutMs} ms: it is catching up`
    : `no leader was elected within ${timeoutMs} ms; ${waitsFor}`;
  return new EngineError("CLUSTER_UNAVAILABLE", message);
}

function engineEnded(failure: Error | undefined): EngineError {
  if (failure === undefined) return new EngineError("CLOSED", "the engine closed while waiting");
  return new EngineError("CLOSED", `the engine stopped while waiting: ${failure.message}`, {
    cause: failure,
  });
}
