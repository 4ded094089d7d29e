/*
 * Why this exists: a job should give up its slot when its handler waits, and JavaScript does not say when a
 * function waits. `const late = job.sleep(…)` may be awaited at once, later or never, and the loser of a
 * `Promise.race` stays pending forever. Released programs rely on the job pausing only for waits that matter.
 *
 * So this file guesses, from the way in which a promise is used. A wrong guess may cost a replay or a delay,
 * but never a lock, a message or an effect. Do not make anything else depend on it.
 */
import { isCancellation } from "../../api/job-errors.ts";

type Callback = ((value: never) => unknown) | null | undefined;

interface Subscriber {
  readonly onFulfilled: Callback;
  readonly onRejected: Callback;
  /** The promise that `then` has returned to the program. */
  readonly derived: Awaited<unknown> | undefined;
  /** Whether `Promise.all` or one of its kind has subscribed. */
  readonly isCombinator: boolean;
}

/** The callbacks that a race has given to all its promises, once one of those has settled. */
const spent = new WeakSet<object>();

/**
 * A promise that guesses whether anything still waits for it. A job pauses only for such a wait: not
 * for one that its handler will await later, nor for one that has lost a `Promise.race`. A wrong guess
 * costs a restart (rule: early-pause). Without the guess, so would all other work that follows a race.
 *
 * `await` does not call `then`, but it reads `constructor`. `Promise.race`, `all` and `any` read
 * `constructor` and then call `then`, and they pass the same built-in callback to every promise whose
 * outcome settles them.
 */
export class Awaited<Value> extends Promise<Value> {
  #resolve: (value: unknown) => void;
  #reject: (error: unknown) => void;
  readonly #onAwaited: () => void;
  readonly #subscribers: Subscriber[] = [];
  #awaits = 0;
  #settledBy: "onFulfilled" | "onRejected" | undefined;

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
    let settle!: [(value: never) => void, (error: unknown) => void];
    super((...both) => {
      settle = both;
    });
    this.#resolve = settle[0] as (value: unknown) => void;
    this.#reject = settle[1];
    this.#onAwaited = onAwaited;
  }

  /** Whether settling the promise would run any of the program's code. */
  get isAwaited(): boolean {
    return this.#awaits > 0 || !this.#subscribers.every(isSpent);
  }

  /** Whether an async function waits for it, even if that function has lost a race. */
  get resumesFunction(): boolean {
    return this.#awaits > 0 || this.#subscribers.some(({ derived }) => derived?.resumesFunction);
  }

  /** Whether its outcome leads only to races that are decided. */
  get hasLost(): boolean {
    if (this.#awaits > 0 || this.#subscribers.length === 0) return false;
    return this.#subscribers.every((one) => isSpent(one) || one.derived?.hasLost);
  }

  /** Whether each of the promises is only in a `Promise.all` or `allSettled`, which needs the others too. */
  static areJoined(promises: readonly Awaited<unknown>[]): boolean {
    if (promises.some((one) => one.#awaits > 0 || one.#subscribers.length === 0)) return false;
    const subscribers = promises.flatMap((one) => one.#subscribers);
    const count = (side: "onFulfilled" | "onRejected") =>
      new Set(subscribers.map((one) => one[side])).size;
    // One `all` shares its callback for errors, and `allSettled` shares none.
    const isOneGroup = count("onRejected") === 1 || count("onRejected") === subscribers.length;
    return (
      subscribers.every((one) => one.isCombinator) &&
      count("onFulfilled") === subscribers.length &&
      isOneGroup
    );
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<A = Value, B = never>(
    onFulfilled?: ((value: Value) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const isCombined = isBuiltIn(onFulfilled);
    // The last read of `constructor` was the combinator's, and `super.then` reads it once more.
    const awaits = Math.max(0, this.#awaits - Number(isCombined));
    const hadAwaits = this.#awaits > 0;
    const next = super.then(onFulfilled, onRejected);
    const isCombinator = isCombined && hadAwaits;
    this.#awaits = awaits;
    const derived = isCombined ? undefined : new Awaited<A | B>(this.#onAwaited);
    if (derived !== undefined) derived.#follow(next);
    this.#subscribers.push({ onFulfilled, onRejected, derived, isCombinator });
    if (this.#settledBy !== undefined) this.#spend(this.#settledBy);
    return derived ?? next;
  }

  fulfill(value: Value): void {
    this.#spend("onFulfilled");
    this.#resolve(value);
  }

  /** The rejection counts as handled, since the handler may await it only after some other step. */
  fail(error: unknown): void {
    this.#spend("onRejected");
    this.#markHandled();
    this.#reject(error);
  }

  /** Calls `visit` in a microtask whose async stack trace shows the functions that wait for this promise. */
  trace(visit: () => void): void {
    const resolve = this.#resolve;
    const rest = new Promise((...both) => {
      [this.#resolve, this.#reject] = both;
    });
    // `resolve` takes a microtask to subscribe.
    const subscribed = Promise.resolve().then();
    resolve(
      subscribed.then(() => {
        visit();
        return rest;
      }),
    );
  }

  #follow(source: Promise<Value>): void {
    const onFulfilled = (value: Value) => {
      this.#spend("onFulfilled");
      return value;
    };
    const onRejected = (error: unknown) => {
      this.#spend("onRejected");
      // A cancellation also reaches listeners that nothing awaits.
      if (isCancellation(error)) this.#markHandled();
      throw error;
    };
    // Async stack traces follow only a promise's own resolving functions.
    source.then(onFulfilled, onRejected).then(this.#resolve, this.#reject);
  }

  #markHandled(): void {
    void super.then(undefined, () => undefined);
  }

  #spend(side: "onFulfilled" | "onRejected"): void {
    this.#settledBy = side;
    for (const { [side]: callback } of this.#subscribers)
      if (isBuiltIn(callback)) spent.add(callback!);
  }
}

function isSpent({ onFulfilled, onRejected }: Subscriber): boolean {
  return spent.has(onFulfilled!) || spent.has(onRejected!);
}

/** A program may pass one of its own functions to several promises, and still wait for them all. */
function isBuiltIn(callback: Callback): boolean {
  if (typeof callback !== "function" || callback.name !== "") return false;
  return /\[native code]\s*}$/.test(String(callback));
}
