import { AsyncResource } from "node:async_hooks";
import { EngineError } from "../../base/errors.ts";
import { isSignal } from "../../client/api/arguments/checks.ts";
import { shownArgument } from "../../client/api/arguments/shown-argument.ts";
import { systemClock } from "../../client/api/system-clock.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { CopyGroup } from "../internal/copy-group.ts";
import { WaitBounds, type WaitOptions } from "../internal/waiting.ts";

/** The most calls that may wait for one promise. Further calls fail with `RATE_LIMITED`. */
export const EARLY_CALLS_MAX = 100_000;

interface Waiter<T> {
  readonly onOpen: (value: T) => void;
  readonly onFailure: (error: unknown) => void;
}

type State<T> =
  | { readonly kind: "waiting" }
  | { readonly kind: "open"; readonly value: T }
  | { readonly kind: "failed"; readonly error: unknown };

/**
 * Holds the calls that are made before a promise of a client resolves (rule: early-calls).
 *
 * It runs them all in the promise's own callback, in call order. So no later call can pass them, even
 * if it goes directly to the client.
 */
export class StartGate<T> {
  readonly #waiters = new Set<Waiter<T>>();
  #state: State<T> = { kind: "waiting" };

  /** @param check Throws if the promise has resolved to the wrong thing. */
  constructor(promise: PromiseLike<T>, check: (value: T) => void) {
    const open = (value: T): void => {
      try {
        check(value);
      } catch (error) {
        this.#settle({ kind: "failed", error });
        return;
      }
      this.#settle({ kind: "open", value });
    };
    Promise.resolve(promise).then(open, (error) => this.#settle({ kind: "failed", error }));
  }

  /** The promise's value, once every waiting call has been run. */
  get value(): T | undefined {
    return this.#state.kind === "open" ? this.#state.value : undefined;
  }

  /**
   * Calls `onOpen` in its turn, in the caller's async context. Calls `onFailure` if the promise rejects
   * or `onOpen` throws. Either runs at once if the promise has settled. Returns how to leave the queue.
   *
   * @throws EngineError `RATE_LIMITED` if too many calls are waiting
   */
  enqueue(onOpen: (value: T) => void, onFailure: (error: unknown) => void): () => void {
    if (this.#state.kind !== "waiting") {
      notify({ onOpen, onFailure }, this.#state);
      return () => undefined;
    }
    if (this.#waiters.size >= EARLY_CALLS_MAX) {
      const message = `${EARLY_CALLS_MAX} calls are already waiting for the engine to start; await some first`;
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 });
    }
    const group = CopyGroup.current();
    const context = new AsyncResource("d-engine.early-call");
    const waiter: Waiter<T> = {
      onOpen: (value) =>
        context.runInAsyncScope(() => (group ? group.resume(() => onOpen(value)) : onOpen(value))),
      onFailure,
    };
    this.#waiters.add(waiter);
    return () => this.#waiters.delete(waiter);
  }

  /**
   * Runs `call` in its turn. The `signal` and `timeoutMs` of `options` also end the wait, and `call`
   * gets options with the time that is left.
   */
  async call<Options extends WaitOptions | undefined, Result>(
    options: Options,
    call: (value: T, options: Options) => Result | Promise<Result>,
  ): Promise<Result> {
    if (this.#state.kind === "open") return await call(this.#state.value, options);
    const given = options && { ...options };
    const [signal, timeoutMs] = [given?.signal ?? undefined, given?.timeoutMs ?? undefined];
    if (signal !== undefined) isSignal(signal, "options", "signal");
    signal?.throwIfAborted();
    const calledMs = systemClock.nowMs();
    const remaining = (): Options => {
      if (timeoutMs === undefined) return given;
      const leftMs = Math.ceil(timeoutMs - (systemClock.nowMs() - calledMs));
      return { ...given, timeoutMs: Math.max(1, leftMs) };
    };
    // A promise that never settles must not keep the process alive, unless a timeout ends the wait.
    const what = "the engine did not start";
    const keepsProcess = Number.isFinite(timeoutMs);
    const wait = new WaitBounds(systemClock, { signal, timeoutMs }, what, undefined, keepsProcess);
    return await new Promise<Result>((resolve, reject) => {
      const fail = (error: unknown): void => {
        wait.release();
        reject(error);
      };
      const run = (value: T): void => {
        wait.release();
        resolve(call(value, remaining()));
      };
      try {
        const leave = this.enqueue(run, fail);
        if (signal === undefined && timeoutMs === undefined) return;
        wait.signal.addEventListener("abort", () => {
          leave();
          fail(wait.signal.reason);
        });
      } catch (error) {
        fail(error);
      }
    });
  }

  #settle(state: Exclude<State<T>, { kind: "waiting" }>): void {
    // A call may run the program's code, whose own calls then join the end of this loop.
    for (const waiter of this.#waiters) {
      this.#waiters.delete(waiter);
      notify(waiter, state);
    }
    this.#state = state;
  }
}

function notify<T>(waiter: Waiter<T>, state: Exclude<State<T>, { kind: "waiting" }>): void {
  if (state.kind === "failed") {
    waiter.onFailure(state.error);
    return;
  }
  try {
    waiter.onOpen(state.value);
  } catch (error) {
    waiter.onFailure(error);
  }
}

export type ClientGate = StartGate<CoordinationClient>;

const gates = new WeakMap<object, ClientGate>();

/** Returns the one gate that all recipes and adapters made from `promise` share. */
export function gateOf(promise: PromiseLike<CoordinationClient>): ClientGate {
  const gate = gates.get(promise) ?? new StartGate(promise, checkResolved);
  gates.set(promise, gate);
  return gate;
}

function checkResolved(value: unknown): void {
  if ("txn" in Object(value)) return;
  const isEngine = typeof Object(value).client === "function";
  const got = isEngine
    ? "an engine; pass promise.then((engine) => engine.client())"
    : shownArgument(value);
  const demand = "client must be a client from engine.client() or connect()";
  throw new EngineError("INVALID_REQUEST", `${demand}, got a promise of ${got}`);
}

export function isPromised<T>(value: T | PromiseLike<T>): value is PromiseLike<T> {
  return typeof Object(value).then === "function";
}
