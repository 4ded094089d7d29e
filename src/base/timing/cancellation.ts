import type { CancelSignal } from "../ports/cancel-signal.ts";

/** A replacement for `AbortController` and its signal, whose listeners cost far less. */
export class Cancellation implements CancelSignal {
  aborted = false;
  reason: unknown;
  #listeners: readonly (() => void)[] = none;

  /** Notifies the listeners. Later calls do nothing. */
  cancel(reason: unknown): void {
    if (this.aborted) return;
    this.aborted = true;
    this.reason = reason;
    const listeners = this.#listeners;
    this.#listeners = none;
    for (const listener of listeners) listener();
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  addEventListener(_type: "abort", listener: () => void): void {
    this.#listeners = this.#listeners === none ? [listener] : [...this.#listeners, listener];
  }

  removeEventListener(_type: "abort", listener: () => void): void {
    // Fast path: there is almost always just one listener.
    if (this.#listeners.length === 1 && this.#listeners[0] === listener) this.#listeners = none;
    else this.#listeners = this.#listeners.filter((one) => one !== listener);
  }
}

const none: readonly (() => void)[] = Object.freeze([]);
