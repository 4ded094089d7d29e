import type { Clock } from "@d-engine/core";

/** Settles like `promise`, or rejects with `signal.reason` as soon as the signal aborts. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", onAbort));
  });
}

/**
 * Resolves after `delayMs`; rejects with `signal.reason` when the signal aborts before. Somebody waits
 * for it, so the process does not end meanwhile.
 */
export function pause(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const end = (settle: () => void): void => {
      timer.cancel();
      process?.cancel();
      signal?.removeEventListener("abort", onAbort);
      settle();
    };
    const process = clock.keepProcess?.();
    const onAbort = (): void => end(() => reject(signal?.reason));
    const timer = clock.setTimer(delayMs, () => end(resolve));
    if (signal?.aborted) onAbort();
    else signal?.addEventListener("abort", onAbort, { once: true });
  });
}
