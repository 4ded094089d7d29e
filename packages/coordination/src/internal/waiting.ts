import { type RecipeScope, withCaller } from "@d-engine/client/internal";
import { type Clock, checkTimeout, EngineError } from "@d-engine/core";

/** Returns whether `promise` settles within `delayMs`. The promise must never reject. */
export function settlesWithin(
  clock: Clock,
  promise: Promise<void>,
  delayMs: number,
): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.setTimer(delayMs, () => resolve(false));
    void promise.then(() => {
      timer.cancel();
      resolve(true);
    });
  });
}

export interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number | undefined;
}

/**
 * Aborts a wait on the caller's signal, on timeout, when the engine of `scope` closes, or when `end`
 * is called. Keeps the process alive until `release` is called.
 */
export class WaitBounds {
  readonly #controller = new AbortController();
  readonly #release: () => void;
  readonly #given: AbortSignal | undefined;

  /** @throws EngineError `INVALID_REQUEST` if `timeoutMs` is not a valid duration */
  constructor(clock: Clock, { signal, timeoutMs }: WaitOptions, what: string, scope?: RecipeScope) {
    this.#given = signal;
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
    const forgetStop = scope?.onStop((reason) => this.end(reason));
    this.#release = () => {
      forgetStop?.();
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

  /** Adds the waiting caller to the stack of an error, unless it is the caller's own reason. */
  trace(error: unknown): unknown {
    return error === this.#given?.reason ? error : withCaller(error);
  }

  release(): void {
    this.#release();
  }
}
