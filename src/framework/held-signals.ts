import { constants } from "node:os";

const SIGNALS = ["SIGINT", "SIGTERM"] as const;
export type Signal = (typeof SIGNALS)[number];

/** As in the wrappers of `once`, `listener` is the function that the application has added. */
export type Listener = ((...args: unknown[]) => unknown) & { readonly listener?: Listener };

/**
 * Hears SIGINT and SIGTERM alone, and lets the other listeners hear them later.
 *
 * An emitter cannot stop an event that it has begun to deliver, and the runtime bypasses a replaced
 * `process.emit`. So each other listener is swapped for a muted one as soon as it has been added.
 * A listener that is prepended after ours stays as it is, and hears the signal at once.
 */
export class HeldSignals {
  readonly #own: Record<Signal, () => void>;
  /** Maps each muted listener to the one that it replaces. */
  readonly #originals = new WeakMap<Listener, Listener>();
  #isSwapping = false;

  constructor(onSignal: (signal: Signal) => void) {
    this.#own = { SIGINT: () => onSignal("SIGINT"), SIGTERM: () => onSignal("SIGTERM") };
    for (const signal of SIGNALS) {
      process.prependListener(signal, this.#own[signal]);
      this.#mute(signal);
    }
    process.on("newListener", (name: unknown) => {
      const signal = SIGNALS.find((one) => one === name);
      // The listener is added after this event. No signal is delivered before the microtask.
      if (signal !== undefined && !this.#isSwapping)
        void Promise.resolve(signal).then((one) => this.#mute(one));
    });
    if (process.versions.bun !== undefined) this.#removeByOriginal();
  }

  /** Returns a call for each of the application's listeners, in their order. */
  callsOf(signal: Signal): (() => unknown)[] {
    return this.#others(signal).map((muted) => () => {
      const original = this.#originals.get(muted) ?? muted;
      if (original.listener !== undefined) process.removeListener(signal, muted);
      return original.call(process, signal, constants.signals[signal]);
    });
  }

  /**
   * Whether a listener seems to set a variable such as `isStopping`, which other code polls. Nothing else
   * tells it from a library that only listens. A wrong guess delays the exit.
   */
  setsFlag(signal: Signal): boolean {
    const assignment = /[^=!<>]=\s*(?:true|false|![01])\b/;
    return this.#others(signal).some((muted) => assignment.test(String(muted.listener ?? muted)));
  }

  /** Removes the first listener whose function has this name, and returns a call of it. */
  take(signal: Signal, name: string): (() => unknown) | undefined {
    const others = this.#others(signal);
    const at = others.findIndex((muted) => (muted.listener ?? muted).name === name);
    const call = this.callsOf(signal)[at];
    if (call !== undefined) process.removeListener(signal, others[at]!);
    return call;
  }

  /** The listeners that follow ours. */
  #others(signal: Signal): Listener[] {
    const all = process.rawListeners(signal) as Listener[];
    return all.slice(all.indexOf(this.#own[signal]) + 1);
  }

  #isListening(signal: Signal): boolean {
    return process.listeners(signal).includes(this.#own[signal]);
  }

  #mute(signal: Signal): void {
    const others = this.#others(signal);
    if (!this.#isListening(signal) || others.every((one) => this.#originals.has(one))) return;
    this.#isSwapping = true;
    for (const listener of others) {
      process.removeListener(signal, listener);
      process.on(signal, this.#originals.has(listener) ? listener : this.#muted(signal, listener));
    }
    this.#isSwapping = false;
  }

  #muted(signal: Signal, original: Listener): Listener {
    const muted = (...args: unknown[]): void => {
      // An application that has removed our listener handles the signal itself.
      if (this.#isListening(signal)) return;
      if (original.listener !== undefined) process.removeListener(signal, muted);
      original.apply(process, args);
    };
    this.#originals.set(muted, original);
    // With this field, `process.off` and `process.listeners` work with the application's function.
    return Object.assign(muted, { listener: original.listener ?? original });
  }

  /** Bun's `process` ignores the field `listener`. */
  #removeByOriginal(): void {
    const remove = process.removeListener.bind(process) as (...args: unknown[]) => NodeJS.Process;
    const removeListener = (name: unknown, given: unknown): NodeJS.Process => {
      const signal = SIGNALS.find((one) => one === name);
      const muted = signal && this.#others(signal).find(({ listener }) => listener === given);
      return remove(name, muted ?? given);
    };
    Object.assign(process, { removeListener, off: removeListener });
  }
}
