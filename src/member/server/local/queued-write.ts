import type { EngineError } from "../../../base/errors.ts";
import type { KvWriteOutcome, WriteOptions } from "../../../client/api/kv/kv-port.ts";
import type { ClientSession } from "../../../client/api/sessions/client-session.ts";

export type Finish<T> = (outcome: KvWriteOutcome) => T;

/** What a write's default timeout depends on (rule: takeover-wait). */
export interface WriteTiming {
  /** Returns the latest time at which a host was starting or busy. */
  readonly pausedUntilMs: () => number;
  /** Counts how often this process was blocked. */
  readonly caller: { readonly blocks: number };
}

/** A process that keeps blocking must still learn that there is no host. */
const restartsAfterBlocksMax = 3;

/** A write in a `WriteQueue`, with its caller's promise, deadline and signal. */
export class QueuedWrite {
  /**
   * What is known of the last attempt. `unapplied` also holds before the first one. `inDoubt` is only
   * for a write in a session, which can still find out.
   */
  state: "unapplied" | "inFlight" | "inDoubt" | "over" = "unapplied";
  /** Whether the caller has its result. An attempt may still be in doubt. */
  isSettled = false;
  /** Why the last attempt failed. */
  error: EngineError | undefined;
  session: ClientSession | undefined;
  /** The number of the last attempt, or 0. */
  sequence = 0;
  /** The size that counts against the limit on waiting writes. */
  bytes = 0;
  /** Set if the last attempt was alone, and has therefore been retried until this time. */
  retriedUntilMs: number | undefined;
  /** Set if the write must be applied exactly once. */
  needsSession = false;
  /** The timeout, which counts from `sinceMs`. */
  timeoutMs = 0;
  sinceMs = 0;
  blocks = 0;
  /** The place among the calls of this process. */
  readonly order: number;
  /** Missing while the caller still prepares it. */
  command: Uint8Array | undefined;
  /** Set if it began without a command. It then uses the session even in the host. */
  readonly isReserved: boolean;
  readonly options: WriteOptions | undefined;
  readonly promise: Promise<unknown>;
  readonly #finish: Finish<unknown>;
  #resolve!: (result: unknown) => void;
  #reject!: (error: unknown) => void;
  #restartsLeft = restartsAfterBlocksMax;
  #onAbort: (() => void) | undefined;

  constructor(
    order: number,
    command: Uint8Array | undefined,
    finish: Finish<unknown>,
    options: WriteOptions | undefined,
  ) {
    this.order = order;
    this.command = command;
    this.isReserved = command === undefined;
    this.options = options;
    this.#finish = finish;
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  /** A default timeout starts over after a host's pause, and after a block of this process. */
  deadlineMs(nowMs: number, { pausedUntilMs, caller }: WriteTiming): number {
    if (this.options?.timeoutMs !== undefined) return this.sinceMs + this.timeoutMs;
    if (caller.blocks !== this.blocks && this.#restartsLeft > 0) {
      this.blocks = caller.blocks;
      this.#restartsLeft -= 1;
      this.sinceMs = nowMs;
    }
    return Math.max(this.sinceMs, pausedUntilMs()) + this.timeoutMs;
  }

  /** Rejects the write if its signal aborts, and then calls `onAborted`. */
  watchSignal(onAborted: () => void): void {
    const signal = this.options?.signal;
    if (signal === undefined || this.#onAbort !== undefined) return;
    this.#onAbort = () => {
      this.reject(signal.reason);
      onAborted();
    };
    if (signal.aborted) this.#onAbort();
    else signal.addEventListener("abort", this.#onAbort);
  }

  resolve(outcome: KvWriteOutcome): void {
    if (this.isSettled) return;
    this.isSettled = true;
    if (this.#onAbort !== undefined) this.#forgetSignal(this.#onAbort);
    try {
      this.#resolve(this.#finish(outcome));
    } catch (error) {
      this.#reject(error);
    }
  }

  reject(error: unknown): void {
    this.isSettled = true;
    if (this.#onAbort !== undefined) this.#forgetSignal(this.#onAbort);
    this.#reject(error);
  }

  #forgetSignal(listener: () => void): void {
    this.options?.signal?.removeEventListener("abort", listener);
  }
}
