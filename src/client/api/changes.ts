import { SingleReader, type StreamOwner } from "./single-reader.ts";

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
  readonly explain?: StreamOwner["explain"];
}

/**
 * Yields the current value and then each change to a single consumer. A slow consumer skips to the
 * latest value, so nothing queues up.
 *
 * The stream subscribes on the first `next()` and ends with its source. `break`, a throw in the
 * loop and `return()` all unsubscribe.
 * @internal
 */
export class Changes<Value> extends SingleReader<Value> {
  readonly #source: ChangeSource<Value>;
  readonly #options: ChangesOptions;
  /** True if the latest value has not been yielded yet. */
  #isFresh = true;
  #unsubscribe: (() => void) | undefined;

  constructor(source: ChangeSource<Value>, options: ChangesOptions = {}) {
    super("change stream", options.signal, { explain: options.explain });
    this.#source = source;
    this.#options = options;
  }

  override next(): Promise<IteratorResult<Value, undefined>> {
    const result = super.next();
    return this.#options.keepAlive?.during(result) ?? result;
  }

  protected take(): IteratorYieldResult<Value> | undefined {
    const source = this.#source;
    const { signal, closing } = this.#options;
    const isOpen = (): boolean => !source.ended && !signal?.aborted && !closing?.aborted;
    if (isOpen() && this.#unsubscribe === undefined) this.#subscribe();
    if (!isOpen()) this.end(signal?.aborted ? signal.reason : source.failure);
    if (this.isOver || !this.#isFresh || source.pending === true) return undefined;
    this.#isFresh = false;
    return { done: false, value: source.current };
  }

  protected release(): void {
    this.#options.closing?.removeEventListener("abort", this.#onClosing);
    this.#unsubscribe?.();
  }

  #subscribe(): void {
    this.#unsubscribe = this.#source.subscribe(() => {
      this.#isFresh = true;
      this.wakeSoon();
    });
    // End even with no pending read, since the consumer may never read again.
    this.#options.closing?.addEventListener("abort", this.#onClosing, { once: true });
    this.open();
  }

  readonly #onClosing = (): void => this.end(this.#source.failure);
}
