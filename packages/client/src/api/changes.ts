import { EngineError } from "@d-engine/core";

/** The observable value behind a `Changes` stream. @internal */
export interface ChangeSource<Value> {
  readonly current: Value;
  /** True until the first value is available. */
  readonly pending?: boolean;
  /** True once there will be no more changes. */
  readonly ended: boolean;
  /** The error to throw to the consumer, if the source failed. */
  readonly failure?: unknown;
  /** Calls `listener` after each change and when the source ends. */
  subscribe(listener: () => void): () => void;
}

/** Cancellation and keep-alive options for a `Changes` stream. @internal */
export interface ChangesOptions {
  /** Rejects the pending `next()` with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Ends the stream normally when aborted. */
  readonly closing?: AbortSignal | undefined;
  /** Keeps the process alive while the consumer waits for a change. */
  readonly keepAlive?: { during<T>(promise: Promise<T>): Promise<T> } | undefined;
}

type Result<Value> = IteratorResult<Value, undefined>;

/**
 * Yields the current value and then each change to a single consumer. A slow consumer skips to the
 * latest value, so nothing queues up.
 *
 * The stream subscribes on the first `next()` and ends with its source. `break`, a throw in the
 * loop and `return()` all unsubscribe.
 * @internal
 */
export class Changes<Value> implements AsyncIterableIterator<Value, undefined> {
  readonly #source: ChangeSource<Value>;
  readonly #options: ChangesOptions;
  /** True if the latest value has not been yielded yet. */
  #fresh = true;
  #released = false;
  #iterated = false;
  #unsubscribe: (() => void) | undefined;
  #wake: (() => void) | undefined;

  constructor(source: ChangeSource<Value>, options: ChangesOptions = {}) {
    this.#source = source;
    this.#options = options;
  }

  [Symbol.asyncIterator](): this {
    if (this.#iterated) throw secondConsumer();
    this.#iterated = true;
    return this;
  }

  async next(): Promise<Result<Value>> {
    if (this.#wake !== undefined) throw secondConsumer();
    this.#subscribe();
    while (!this.#isOver && (!this.#fresh || this.#source.pending === true)) {
      const woken = new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      await (this.#options.keepAlive?.during(woken) ?? woken);
      this.#wake = undefined;
    }
    if (this.#isOver) return this.#end();
    this.#fresh = false;
    return { done: false, value: this.#source.current };
  }

  async return(): Promise<Result<Value>> {
    this.#release();
    return { done: true, value: undefined };
  }

  #subscribe(): void {
    if (this.#isOver || this.#unsubscribe !== undefined) return;
    const { signal, closing } = this.#options;
    const wake = (): void => this.#wake?.();
    const unsubscribe = this.#source.subscribe(() => {
      this.#fresh = true;
      wake();
    });
    // Unsubscribe as soon as the stream ends, even with no pending read, since the consumer may
    // never read again.
    const end = (): void => {
      signal?.removeEventListener("abort", end);
      closing?.removeEventListener("abort", end);
      unsubscribe();
      wake();
    };
    signal?.addEventListener("abort", end, { once: true });
    closing?.addEventListener("abort", end, { once: true });
    this.#unsubscribe = end;
  }

  /** The first call throws the error that ended the stream. Later calls return `done`. */
  #end(): Result<Value> {
    const first = !this.#released;
    this.#release();
    if (first) {
      this.#options.signal?.throwIfAborted();
      if (this.#source.failure !== undefined) throw this.#source.failure;
    }
    return { done: true, value: undefined };
  }

  #release(): void {
    this.#released = true;
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
    this.#wake?.();
  }

  get #isOver(): boolean {
    const { signal, closing } = this.#options;
    return (
      this.#released || this.#source.ended || signal?.aborted === true || closing?.aborted === true
    );
  }
}

function secondConsumer(): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    "a change stream supports only one consumer; open another stream",
  );
}
