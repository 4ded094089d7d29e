import { checkTimeout } from "../../base/check-timeout.ts";
import { EngineError } from "../../base/errors.ts";
import type { CancelSignal } from "../../base/ports/cancel-signal.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { Cancellation } from "../../base/timing/cancellation.ts";
import type { RecipeScope } from "../../client/api/recipe-scope.ts";
import { withCaller } from "../../client/api/traced.ts";
import { realSignal } from "./cheap-signal.ts";

/** Returns whether `promise` settles within `delayMs`. The promise must never reject. */
export function settlesWithin(
  clock: Clock,
  promise: Promise<unknown>,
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
 * is called. Keeps the process alive until `release` is called, unless `keepsProcess` is false.
 */
export class WaitBounds {
  readonly #ended = new Cancellation();
  #signal: AbortSignal | undefined;
  readonly #release: () => void;
  readonly #given: AbortSignal | undefined;

  /** @throws EngineError `INVALID_REQUEST` if `timeoutMs` is not a valid duration */
  constructor(
    clock: Clock,
    { signal, timeoutMs }: WaitOptions,
    what: string | (() => string),
    scope?: RecipeScope,
    keepsProcess = true,
  ) {
    this.#given = signal;
    const onAbort = (): void => this.end(signal?.reason);
    const timer =
      timeoutMs === undefined
        ? undefined
        : clock.setTimer(checkTimeout(timeoutMs), () => {
            const failure = typeof what === "string" ? what : what();
            this.end(new EngineError("WAIT_TIMEOUT", `${failure} in ${timeoutMs} ms`));
          });
    if (signal?.aborted) onAbort();
    else signal?.addEventListener("abort", onAbort, { once: true });
    const kept = keepsProcess ? clock.keepProcess?.() : undefined;
    const forgetStop = scope?.onStop((reason) => this.end(reason));
    const release = (): void => {
      forgetStop?.();
      kept?.cancel();
      timer?.cancel();
      signal?.removeEventListener("abort", onAbort);
    };
    this.#release = release;
  }

  get signal(): AbortSignal {
    this.#signal ??= realSignal(this.#ended);
    return this.#signal;
  }

  /** Aborts with `signal`, but is much cheaper. */
  get cancellation(): CancelSignal {
    return this.#ended;
  }

  end(reason: unknown): void {
    this.#ended.cancel(reason);
  }

  /** Adds the waiting caller to the stack of an error, unless it is the caller's own reason. */
  trace(error: unknown): unknown {
    return error === this.#given?.reason ? error : withCaller(error);
  }

  release(): void {
    this.#release();
  }
}
