import type { KeySelection, Watch, WatchBatch, WatchOptions } from "@d-engine/client";
import { spanOf, traced, tracedFailure } from "@d-engine/client/internal";
import { EngineError, isEngineError } from "@d-engine/core";
import type { ThreadLink } from "./thread-link.js";

export interface ThreadWatchSetup {
  readonly link: ThreadLink;
  readonly onEnd: (watch: ThreadWatch) => void;
}

type Result = IteratorResult<WatchBatch, undefined>;

/** Settles the pending call of `next`. */
type Settle = (result: Result | Promise<never>) => void;

const over: Result = { done: true, value: undefined };

/** A watch on an engine in another thread. Each `next` fetches one batch; nothing is buffered. */
export class ThreadWatch implements Watch {
  readonly #setup: ThreadWatchSetup;
  readonly #id: number;
  readonly #signal: AbortSignal | undefined;
  readonly #begun: Promise<number>;
  readonly #onAbort = (): void => this.#end({ error: this.#signal?.reason });
  #revision: number;
  #waiting: Settle | undefined;
  #isOver = false;
  /** The error for the next call of `next` to throw. */
  #failure: { readonly error: unknown } | undefined;
  #iterated = false;

  /** @throws EngineError `INVALID_REQUEST`, or the signal's reason if it is already aborted */
  constructor(setup: ThreadWatchSetup, selection: KeySelection, options: WatchOptions) {
    const { signal, ...rest } = options;
    signal?.throwIfAborted();
    spanOf(selection); // throws if the selection is invalid
    const { fromRevision = 1 } = rest;
    if (!Number.isSafeInteger(fromRevision) || fromRevision < 1) {
      const message = `fromRevision must be a positive integer, got ${fromRevision}`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    this.#setup = setup;
    this.#revision = fromRevision - 1;
    this.#signal = signal;
    signal?.addEventListener("abort", this.#onAbort, { once: true });
    this.#id = setup.link.addWatch((revision) => {
      this.#revision = revision;
    });
    const request = { kind: "watch", watch: this.#id, selection, options: rest } as const;
    this.#begun = setup.link.call(request);
    this.#begun.then(
      (revision) => {
        this.#revision = Math.max(this.#revision, revision);
      },
      (error: unknown) => this.#end({ error }),
    );
  }

  get revision(): number {
    return this.#revision;
  }

  ready(): Promise<number> {
    return traced(this.#begun);
  }

  [Symbol.asyncIterator](): this {
    if (this.#iterated) throw secondConsumer();
    this.#iterated = true;
    return this;
  }

  next(): Promise<Result> {
    if (this.#waiting !== undefined) return Promise.reject(secondConsumer());
    return new Promise((resolve) => {
      this.#waiting = resolve;
      if (this.#isOver) this.#settleEnded();
      else void this.#fetch();
    });
  }

  async return(): Promise<Result> {
    this.close();
    return over;
  }

  /** Ends the watch without an error. Idempotent. */
  close(): void {
    this.#failure = undefined;
    this.#end(undefined);
  }

  async #fetch(): Promise<void> {
    const { link } = this.#setup;
    try {
      const { batch, revision } = await link.call({ kind: "next", watch: this.#id });
      if (this.#isOver) return;
      if (batch === undefined) {
        this.#end(undefined);
        return;
      }
      this.#revision = revision;
      const waiting = this.#waiting;
      this.#waiting = undefined;
      waiting?.({ done: false, value: batch });
    } catch (error) {
      this.#end({ error });
    }
  }

  #end(failure: { readonly error: unknown } | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    // Closing the engine ends the watch without an error.
    if (failure !== undefined && !isCloseOf(failure.error)) this.#failure = failure;
    this.#signal?.removeEventListener("abort", this.#onAbort);
    this.#setup.link.removeWatch(this.#id);
    this.#setup.onEnd(this);
    this.#settleEnded();
  }

  #settleEnded(): void {
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    this.#waiting = undefined;
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure === undefined) waiting(over);
    else waiting(tracedFailure(failure.error, this.#signal));
  }
}

/** Whether the error comes from a normal close and not from an engine failure. */
function isCloseOf(error: unknown): boolean {
  return isEngineError(error, "CLOSED") && error.cause === undefined;
}

function secondConsumer(): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    "a watch can only be read by one consumer; open another watch",
  );
}
