import { type Clock, checkTimeout, EngineError } from "@d-engine/core";

/** Settles like `promise`, or rejects with `signal.reason` as soon as the signal aborts. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", onAbort));
  });
}

/**
 * Resolves after `delayMs`, or rejects with `signal.reason` if the signal aborts first. Keeps the
 * process alive, so use it for delays that a caller awaits.
 */
export async function pause(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  const kept = clock.keepProcess?.();
  try {
    await rest(clock, delayMs, signal);
  } finally {
    kept?.cancel();
  }
}

/** Like `pause`, but does not keep the process alive. Use it for background work. */
export function rest(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const end = (settle: () => void): void => {
      timer.cancel();
      signal.removeEventListener("abort", onAbort);
      settle();
    };
    const onAbort = (): void => end(() => reject(signal.reason));
    const timer = clock.setTimer(delayMs, () => end(resolve));
    if (signal.aborted) onAbort();
    else signal.addEventListener("abort", onAbort, { once: true });
  });
}

/** Returns whether `promise` settles within `delayMs`. The promise must never reject. */
export async function settlesWithin(
  clock: Clock,
  promise: Promise<void>,
  delayMs: number,
): Promise<boolean> {
  const settled = new AbortController();
  const late = pause(clock, delayMs, settled.signal).then(
    () => false,
    () => true,
  );
  void promise.then(() => settled.abort());
  return await late;
}

export interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number | undefined;
}

/**
 * Aborts a wait on the caller's signal, on timeout, or when `end` is called. Keeps the process
 * alive until `release` is called.
 */
export class WaitBounds {
  readonly #controller = new AbortController();
  readonly #release: () => void;

  /** @throws EngineError `INVALID_REQUEST` if `timeoutMs` is not a valid duration */
  constructor(clock: Clock, { signal, timeoutMs }: WaitOptions, what: string) {
    const onAbort = (): void => this.end(signal?.reason);
    const timer =
      timeoutMs === undefined
        ? undefined
        : clock.setTimer(checkTimeout(timeoutMs), () => {
            this.end(new EngineError("WAIT_TIMEOUT", `${what} in ${timeoutMs} ms`));
          });
    if (signal?.aborted) onAbort();
    else signal?.addEventListener("abort", onAbort, { once: true });
    const kept = clock.keepProcess?.();
    this.#release = () => {
      kept?.cancel();
      timer?.cancel();
      signal?.removeEventListener("abort", onAbort);
    };
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  end(reason: unknown): void {
    this.#controller.abort(reason);
  }

  release(): void {
    this.#release();
  }
}
