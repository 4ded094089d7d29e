type Callback = ((value: never) => unknown) | null | undefined;

/** The callbacks that a race has given to all its promises, once one of those has settled. */
const spent = new WeakSet<object>();

/**
 * A promise that knows whether anything still waits for it. A job gives up its slot only for such a
 * wait: not for one that its handler will await later, nor for one that has lost a `Promise.race`.
 *
 * `await` does not call `then`, but it reads `constructor`. `Promise.race`, `all` and `any` read
 * `constructor` and then call `then`, and they pass the same built-in callback to every promise whose
 * outcome settles them.
 */
export class Awaited<Value> extends Promise<Value> {
  readonly #resolve: (value: Value) => void;
  readonly #reject: (error: unknown) => void;
  readonly #onAwaited: () => void;
  readonly #subscribers: (readonly [onFulfilled: Callback, onRejected: Callback])[] = [];
  #awaits = 0;

  static {
    // A constructor other than `Promise` would make the callers wrap this promise in one of their own.
    Object.defineProperty(Awaited.prototype, "constructor", {
      get(this: object) {
        if (#awaits in this) {
          this.#awaits += 1;
          this.#onAwaited();
        }
        return Promise;
      },
    });
  }

  constructor(onAwaited: () => void) {
    let settle!: [(value: Value) => void, (error: unknown) => void];
    super((...both) => {
      settle = both;
    });
    [this.#resolve, this.#reject] = settle;
    this.#onAwaited = onAwaited;
  }

  get isAwaited(): boolean {
    const isLive = (callbacks: readonly Callback[]) =>
      !callbacks.some((one) => one && spent.has(one));
    return this.#awaits > 0 || this.#subscribers.some(isLive);
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<A = Value, B = never>(
    onFulfilled?: ((value: Value) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    // The last read of `constructor` was this caller's, and `super.then` reads it once more.
    const awaits = Math.max(0, this.#awaits - 1);
    const next = super.then(onFulfilled, onRejected);
    this.#awaits = awaits;
    this.#subscribers.push([onFulfilled, onRejected]);
    return next;
  }

  /** Keeps a rejection from counting as unhandled. */
  markHandled(): void {
    const awaits = this.#awaits;
    super.then(undefined, () => undefined);
    this.#awaits = awaits;
  }

  fulfill(value: Value): void {
    for (const [onFulfilled] of this.#subscribers) spend(onFulfilled);
    this.#resolve(value);
  }

  fail(error: unknown): void {
    for (const [, onRejected] of this.#subscribers) spend(onRejected);
    this.#reject(error);
  }
}

/** A program may pass one of its own functions to several promises, and still wait for them all. */
function spend(callback: Callback): void {
  if (
    typeof callback === "function" &&
    callback.name === "" &&
    /\[native code]\s*}$/.test(String(callback))
  )
    spent.add(callback);
}
