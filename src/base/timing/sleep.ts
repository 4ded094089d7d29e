import type { CancelSignal } from "../ports/cancel-signal.ts";
import type { Clock } from "../ports/clock.ts";

export interface SleepOptions {
  readonly signal?: CancelSignal | undefined;
  /**
   * Whether the wait keeps the process alive, as in `node:timers/promises`. Background loops pass
   * `false`, which leaves that to the clock's own timers.
   * @defaultValue true
   */
  readonly ref?: boolean;
}

/** Resolves after `delayMs` on `clock`, or rejects with `signal.reason` as soon as it aborts. */
export function sleep(
  clock: Pick<Clock, "setTimer" | "keepProcess">,
  delayMs: number,
  { signal, ref = true }: SleepOptions = {},
): Promise<void> {
  return new Promise((resolve, reject) => {
    const finish = (settle: () => void): void => {
      timer.cancel();
      keepAlive?.cancel();
      signal?.removeEventListener("abort", onAbort);
      settle();
    };
    const keepAlive = ref ? clock.keepProcess?.() : undefined;
    const onAbort = (): void => finish(() => reject(signal?.reason));
    const timer = clock.setTimer(delayMs, () => finish(resolve));
    if (signal?.aborted) onAbort();
    else signal?.addEventListener("abort", onAbort);
  });
}

/** Like `promise`, but rejects with `signal.reason` on abort. Does not cancel the work. */
export function abortable<T>(promise: Promise<T>, signal: CancelSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const unlisten = (): void => signal.removeEventListener("abort", onAbort);
    const onAbort = (): void => {
      unlisten();
      reject(signal.reason);
    };
    if (signal.aborted) reject(signal.reason);
    else signal.addEventListener("abort", onAbort);
    promise.then(
      (value) => {
        unlisten();
        resolve(value);
      },
      (error: unknown) => {
        unlisten();
        reject(error);
      },
    );
  });
}
