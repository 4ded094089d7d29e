/**
 * An `AbortSignal` that is created on first use. Most work under a lock never looks at its signal,
 * so the error that it aborts with need not be made either.
 */
export class LazySignal {
  #controller: AbortController | undefined;
  #reason: (() => unknown) | undefined;

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#reason !== undefined) this.#controller.abort(this.#reason());
    }
    return this.#controller.signal;
  }

  throwIfAborted(): void {
    if (this.#reason !== undefined) this.signal.throwIfAborted();
  }

  /** Like `throwIfAborted`, but passes if no code has asked for the signal, so none has acted on it. */
  throwIfGivenAndAborted(): void {
    this.#controller?.signal.throwIfAborted();
  }

  /** Only the first call counts. `reason` is called once, when the signal exists. */
  abort(reason: () => unknown): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#controller?.abort(reason());
  }
}
