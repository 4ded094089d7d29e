import { getEventListeners } from "node:events";

/**
 * The signal of one run, which can tell whether its abort may have influenced the work. Work that
 * returns early because of the abort looks the same as work that has finished, but only finished
 * work must not be repeated. In doubt, the abort counts as noticed.
 */
export class RunSignal {
  readonly #controller = new AbortController();
  readonly #symbols = symbolsInUse(this.signal);
  #wasNoticed = false;

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get isAborted(): boolean {
    return Reflect.get(AbortSignal.prototype, "aborted", this.signal);
  }

  /** Whether the work was listening when the signal aborted, or has looked at it since. */
  get wasNoticed(): boolean {
    return this.#wasNoticed;
  }

  abort(reason: unknown): void {
    if (this.isAborted) return;
    const { signal } = this;
    // `AbortSignal.any` adds no listener. It keeps its signals in a symbol property of the source.
    const hasDependents = symbolsInUse(signal) > this.#symbols;
    this.#wasNoticed = hasDependents || getEventListeners(signal, "abort").length > 0;
    this.#controller.abort(reason);
    for (const name of ["aborted", "reason", "throwIfAborted"]) {
      Object.defineProperty(signal, name, {
        configurable: true,
        get: () => {
          this.#wasNoticed = true;
          return Reflect.get(AbortSignal.prototype, name, signal);
        },
      });
    }
  }
}

/** Node.js 26 creates the properties in advance, and earlier versions when they are needed. */
function symbolsInUse(signal: AbortSignal): number {
  const isSet = (symbol: symbol): boolean => Reflect.get(signal, symbol) !== undefined;
  return Object.getOwnPropertySymbols(signal).filter(isSet).length;
}
