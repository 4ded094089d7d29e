import { type Clock, checkTimeout, EngineError, sleep } from "@d-engine/core";

/** Returns whether `promise` settles within `delayMs`. The promise must never reject. */
export async function settlesWithin(
  clock: Clock,
  promise: Promise<void>,
  delayMs: number,
): Promise<boolean> {
  const settled = new AbortController();
  const late = sleep(clock, delayMs, { signal: settled.signal }).then(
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
