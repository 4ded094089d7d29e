import { EngineError } from "../../base/errors.ts";
import { checkNoOptions } from "./arguments/no-options.ts";
import { tracedFailure } from "./traced.ts";

/** The client or recipe that a stream belongs to. */
export interface StreamOwner {
  /** Holds the stream from `open` until it ends, so that the owner can close it. */
  readonly streams?: Set<{ close(): void }> | undefined;
  /** Keeps the process alive while a call of `next` is pending. */
  readonly keepAlive?: { enter(): void; leave(): void } | undefined;
  /** Replaces the error that ended the stream. `undefined` stands for a normal end. */
  readonly explain?: ((error: unknown) => unknown) | undefined;
}

type Result<Item> = IteratorResult<Item, undefined>;
type Answer<Item> = Result<Item> | Promise<never>;

const done = { done: true, value: undefined } as const;
const noOwner: StreamOwner = {};

/**
 * A stream with one consumer. A subclass supplies the items, and this class handles the pending
 * call, the abort signal and the end: `next` throws an error once, and then reports `done`.
 *
 * Thousands of streams may be waiting, so a pending `next` allocates only its promise.
 * @internal
 */
export abstract class SingleReader<Item> implements AsyncIterableIterator<Item, undefined> {
  readonly #name: string;
  readonly #signal: AbortSignal | undefined;
  readonly #owner: StreamOwner;
  #reader: ((answer: Answer<Item>) => void) | undefined;
  #onAbort: (() => void) | undefined;
  #isIterated = false;
  #isOver = false;
  /** True once buffered items may no longer be delivered. */
  #isDropped = false;
  #isEndReported = false;
  #error: unknown;

  /** `name` is what error messages call the stream, such as "watch". */
  constructor(name: string, signal: AbortSignal | undefined, owner: StreamOwner = noOwner) {
    this.#name = name;
    this.#signal = signal;
    this.#owner = owner;
  }

  /** Returns the next item, or `undefined` if none is ready. May call `end`, but must not throw. */
  protected abstract take(): IteratorYieldResult<Item> | undefined;

  /** Frees the stream's resources. Called once, when the stream ends with `error` or normally. */
  protected abstract release(error: unknown): void;

  [Symbol.asyncIterator](): this {
    if (this.#isIterated) throw this.#secondConsumer();
    this.#isIterated = true;
    return this;
  }

  next(): Promise<Result<Item>> {
    if (this.#reader !== undefined) return Promise.reject(this.#secondConsumer());
    const answer = this.#poll();
    if (answer !== undefined) return Promise.resolve(answer);
    this.#owner.keepAlive?.enter();
    return new Promise((resolve) => {
      this.#reader = resolve;
    });
  }

  async return(): Promise<Result<Item>> {
    this.close();
    return done;
  }

  /** Ends the stream without an error, and drops unread items. Idempotent. */
  close(...extra: []): void {
    checkNoOptions("close", extra);
    this.#isDropped = true;
    this.#error = undefined;
    this.end(undefined);
  }

  protected get isOver(): boolean {
    return this.#isOver;
  }

  /** Lets the signal and the owner end the stream. Call it once the stream holds resources. */
  protected open(): void {
    if (this.#isOver) return;
    this.#owner.streams?.add(this);
    const signal = this.#signal;
    if (signal === undefined) return;
    this.#onAbort = () => {
      this.#isDropped = true;
      this.end(signal.reason);
    };
    if (signal.aborted) this.#onAbort();
    else signal.addEventListener("abort", this.#onAbort, { once: true });
  }

  /** Ends the stream. The consumer first gets the items that `take` still returns. */
  protected end(error: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#error = error;
    if (this.#onAbort !== undefined) this.#signal?.removeEventListener("abort", this.#onAbort);
    this.#owner.streams?.delete(this);
    this.release(error);
    this.wake();
  }

  /** Settles the pending call of `next`, if there is an item or the stream has ended. */
  protected wake(): void {
    const reader = this.#reader;
    if (reader === undefined) return;
    // `take` may call `end`, which must not wake the same reader again.
    this.#reader = undefined;
    const answer = this.#poll();
    if (answer === undefined) {
      this.#reader = reader;
      return;
    }
    this.#owner.keepAlive?.leave();
    reader(answer);
  }

  /** Like `wake`, but waits for a microtask, so that changes made together arrive together. */
  protected wakeSoon(): void {
    if (this.#reader !== undefined) void Promise.resolve().then(() => this.wake());
  }

  /** Lets the owner replace an error, unless it is the reason of the signal. */
  protected explained(error: unknown): unknown {
    const isAborted = this.#signal?.aborted === true && error === this.#signal.reason;
    const { explain } = this.#owner;
    return explain === undefined || isAborted ? error : explain(error);
  }

  #poll(): Answer<Item> | undefined {
    const item = this.#isDropped ? undefined : this.take();
    if (item !== undefined || !this.#isOver) return item;
    if (this.#isEndReported) return done;
    this.#isEndReported = true;
    this.#isDropped = true;
    const error = this.explained(this.#error);
    return error === undefined ? done : tracedFailure(error, this.#signal);
  }

  #secondConsumer(): EngineError {
    const name = this.#name;
    const message = `this ${name} can have only one consumer; open another ${name}`;
    return new EngineError("INVALID_REQUEST", message);
  }
}
