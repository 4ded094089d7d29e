import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers";
import timerPromises from "node:timers/promises";
import { EngineError } from "../base/errors.ts";
import type { Timer } from "../base/ports/clock.ts";
import type { Random } from "../base/ports/random.ts";
import { ownStorages } from "../client/api/clean-context.ts";
import type { SimulatedClock } from "./simulated-clock.ts";
import { delayOf, virtualTimerPromises } from "./virtual-timer-promises.ts";

type Callback = (...args: unknown[]) => void;

/** The virtual counterpart of Node's `Timeout`. */
class VirtualTimeout {
  readonly #clock: SimulatedClock;
  readonly #delayMs: number;
  readonly #repeats: boolean;
  readonly #callback: () => void;
  #timer: Timer | undefined;

  constructor(clock: SimulatedClock, delayMs: number, repeats: boolean, callback: () => void) {
    this.#clock = clock;
    this.#delayMs = delayMs;
    this.#repeats = repeats;
    this.#callback = callback;
    this.refresh();
  }

  /** Does nothing: a simulation ends with its test, even if timers are pending. */
  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  hasRef(): boolean {
    return true;
  }

  refresh(): this {
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(this.#delayMs, () => {
      if (this.#repeats) this.refresh();
      this.#callback();
    });
    return this;
  }

  close(): this {
    this.#timer?.cancel();
    return this;
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

type AnyFunction = (...args: never[]) => unknown;

/** Marks the async context of a simulation, across its promises, timers and events. */
const simulated = new AsyncLocalStorage<true>();
ownStorages.add(simulated);
let installed = false;

/**
 * Runs `simulation` with virtual timers (including those of `node:timers`), `Date`,
 * `performance.now` and `Math.random`, then restores the originals. Other code in the process keeps
 * the real ones; otherwise a keep-alive timer or the test runner could change the outcome of a seed.
 *
 * Rejects with `INVALID_REQUEST` if another simulation has already replaced the globals.
 */
export async function withVirtualGlobals<T>(
  clock: SimulatedClock,
  random: Random,
  simulation: () => Promise<T>,
): Promise<T> {
  if (installed) {
    throw new EngineError(
      "INVALID_REQUEST",
      "another simulation with virtualGlobals is running in this process; run them one at a time",
    );
  }
  installed = true;
  const { functions, scheduler } = virtualTimerPromises(clock);
  const undo = [
    ...replaceAll(globalThis, virtualTimers(clock)),
    ...replaceAll(timers, virtualTimers(clock)),
    ...replaceAll(timerPromises, functions),
    ...replaceAll(timerPromises.scheduler, scheduler),
    replace(globalThis, "Date", virtualDate(clock)),
    replaceFunction(AbortSignal, "timeout", (delayMs: number) => clock.abortAfter(delayMs)),
    replaceFunction(performance, "now", () => clock.nowMs()),
    replaceFunction(Math, "random", () => random.next()),
  ];
  // Update the bindings of modules that have already imported these functions by name.
  syncBuiltinESMExports();
  try {
    return await simulated.run(true, simulation);
  } finally {
    for (const step of undo.reverse()) step();
    syncBuiltinESMExports();
    installed = false;
  }
}

function virtualTimers(clock: SimulatedClock): Record<string, AnyFunction> {
  // Preserve the caller's async context, as real timers do.
  const start = (delayMs: number, repeats: boolean, callback: Callback, args: unknown[]) =>
    new VirtualTimeout(
      clock,
      delayMs,
      repeats,
      AsyncResource.bind(() => callback(...args)),
    );
  const clear =
    (real: (timer: never) => void) =>
    (timer: unknown): void => {
      if (timer instanceof VirtualTimeout) timer.close();
      else real(timer as never);
    };
  return {
    setTimeout: (callback: Callback, delayMs?: number, ...args: unknown[]) =>
      start(delayOf(delayMs), false, callback, args),
    setInterval: (callback: Callback, delayMs?: number, ...args: unknown[]) =>
      start(delayOf(delayMs), true, callback, args),
    setImmediate: (callback: Callback, ...args: unknown[]) => start(0, false, callback, args),
    clearTimeout: clear(clearTimeout),
    clearInterval: clear(clearInterval),
    clearImmediate: clear(clearImmediate),
  };
}

function virtualDate(clock: SimulatedClock): DateConstructor {
  const RealDate = Date;
  const now = (): number => (simulated.getStore() ? Math.floor(clock.wallMs()) : RealDate.now());
  return new Proxy(RealDate, {
    construct: (target, args, newTarget) =>
      Reflect.construct(target, args.length === 0 ? [now()] : args, newTarget) as Date,
    apply: () => new RealDate(now()).toString(),
    get: (target, name, receiver) => (name === "now" ? now : Reflect.get(target, name, receiver)),
  });
}

function replaceAll(object: object, virtual: Record<string, AnyFunction>): (() => void)[] {
  return Object.entries(virtual).map(([name, value]) => replaceFunction(object, name, value));
}

/** Replaces a function for code inside the simulation only. */
function replaceFunction(object: object, name: string, virtual: AnyFunction): () => void {
  const real = Reflect.get(object, name) as AnyFunction;
  return replace(object, name, function (this: unknown, ...args: never[]) {
    return (simulated.getStore() ? virtual : real).apply(this, args);
  });
}

/** Overrides a property. Returns a function that restores it, including its attributes. */
function replace(object: object, name: string, value: unknown): () => void {
  const before = Object.getOwnPropertyDescriptor(object, name);
  Object.defineProperty(object, name, { value, configurable: true, writable: true });
  return () => {
    if (before === undefined) Reflect.deleteProperty(object, name);
    else Object.defineProperty(object, name, before);
  };
}
