import type { KeySpan } from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import type { Watch, WatchBatch, WatchOptions } from "../../api/watch-types.js";
import { waitingBytesMax } from "../../connections/inbound-stream.js";
import { leftOut, type WatchInput, type WatchOutput } from "../../protocol/watch-messages.js";

/** What may wait for the reader of one watch; beyond that it is read from the history later. */
const waitingEventsMax = 1_000;
/** Bytes of a creation besides its keys: framing, id, revision and flags. */
const creationOverheadBytes = 48;

/** What a watch wants of whoever carries it. */
export interface WatchHost {
  /** The reader is behind: nothing more for this watch, until `resume`. */
  park(watch: RemoteWatch): void;
  /** From behind `received` on again. */
  resume(watch: RemoteWatch): void;
  /** Nothing more, ever. */
  release(watch: RemoteWatch): void;
}

/** That no node had room for a watch, since it was served last. */
export interface Refusals {
  readonly sinceMs: number;
  readonly count: number;
  readonly error: EngineError;
}

type Result = IteratorResult<WatchBatch, undefined>;

/**
 * One watch, whatever streams carry it: knows what it has received, so that each stream goes on
 * behind that, and gives to its reader what is above what it gave before. Its queue is bounded;
 * a watch whose reader is behind is parked, which costs the others of its stream nothing.
 */
export class RemoteWatch implements Watch {
  readonly #span: KeySpan;
  readonly #options: WatchOptions;
  readonly #host: WatchHost;
  readonly #waiting: { readonly batch: WatchBatch; readonly bytes: number }[] = [];
  #waitingEvents = 0;
  #waitingBytes = 0;
  /** Everything up to here has arrived; `undefined`: no node has said yet where it begins. */
  #received: number | undefined;
  #revision: number;
  #parked = false;
  #hasBegun = false;
  #refusals: Refusals | undefined;
  /** Since when no node serves it, and how the last attempt ended. */
  #unserved: { readonly sinceMs: number; readonly error: EngineError | undefined } | undefined;
  #isAwaited = false;
  /** How it ended: with an error, or just so. */
  #end: { readonly error: unknown } | undefined;
  #iterated = false;
  #wake: (() => void) | undefined;
  #onReady: ((revision: number) => void) | undefined;
  #onNotReady: ((error: unknown) => void) | undefined;
  readonly #ready: Promise<number>;

  constructor(span: KeySpan, options: WatchOptions, host: WatchHost) {
    this.#span = span;
    this.#options = options;
    this.#host = host;
    const { fromRevision, signal } = options;
    this.#received = fromRevision === undefined ? undefined : fromRevision - 1;
    this.#revision = this.#received ?? 0;
    this.#ready = new Promise((resolve, reject) => {
      this.#onReady = resolve;
      this.#onNotReady = reject;
    });
    // Whoever does not ask for it hears of a failure by `next`.
    this.#ready.catch(() => undefined);
    signal?.addEventListener("abort", this.#onAbort, { once: true });
  }

  get revision(): number {
    return this.#revision;
  }

  /** An upper bound for the size of the message that creates this watch on a stream. */
  get creationBytes(): number {
    const { key, rangeEnd } = this.#span;
    return creationOverheadBytes + key.length + (rangeEnd?.length ?? 0);
  }

  get isParked(): boolean {
    return this.#parked;
  }

  /** Whether a node has served it once. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  get refusal(): EngineError | undefined {
    return this.#end === undefined ? (this.#refusals ?? this.#unserved)?.error : undefined;
  }

  /**
   * Since when it waits for a node, and until when; `undefined`: it does not. Whoever asks whether it
   * is there waits no longer than for any other answer: `readyTimeoutMs`.
   */
  patience(
    readyTimeoutMs: number,
  ): { readonly sinceMs: number; readonly untilMs: number } | undefined {
    if (this.#unserved === undefined || this.#parked) return undefined;
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#options;
    const isShort = this.#isAwaited && !this.#hasBegun;
    const { sinceMs } = this.#unserved;
    return {
      sinceMs,
      untilMs: sinceMs + (isShort ? Math.min(timeoutMs, readyTimeoutMs) : timeoutMs),
    };
  }

  ready(): Promise<number> {
    this.#isAwaited = true;
    return this.#ready;
  }

  [Symbol.asyncIterator](): this {
    if (this.#iterated) throw secondConsumer();
    this.#iterated = true;
    return this;
  }

  async next(): Promise<Result> {
    if (this.#wake !== undefined) throw secondConsumer();
    for (;;) {
      const first = this.#waiting.shift();
      if (first !== undefined) return { done: false, value: this.#handOut(first) };
      if (this.#end !== undefined) return this.#tellEnd(this.#end);
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = undefined;
    }
  }

  async return(): Promise<Result> {
    this.fail(undefined);
    return { done: true, value: undefined };
  }

  /** What a stream is told to bring on this watch. */
  creation(id: number): WatchInput {
    const { previous = false, only } = this.#options;
    return {
      kind: "create",
      id,
      ...this.#span,
      startRevision: this.#received === undefined ? 0 : this.#received + 1,
      previous,
      ...leftOut(only),
      ...(this.#hasBegun ? { resumed: true } : {}),
    };
  }

  /** Takes what a stream brings for this watch. */
  take(output: Exclude<WatchOutput, { readonly kind: "canceled" }>): void {
    if (this.#end !== undefined) return;
    if (output.kind === "created") this.#begin(output.revision);
    else if (output.kind === "events") this.#add(output);
    else this.#advance(output.revision);
  }

  /** No node serves it at this moment, as an attempt has shown if there is an error. */
  unserved(nowMs: number, error?: EngineError): void {
    this.#unserved = { sinceMs: this.#unserved?.sinceMs ?? nowMs, error };
  }

  /** A node had no room for it. Returns what there was of that in a row. */
  refused(error: EngineError, nowMs: number): Refusals {
    const { sinceMs, count } = this.#refusals ?? { sinceMs: nowMs, count: 0 };
    this.#refusals = { sinceMs, count: count + 1, error };
    return this.#refusals;
  }

  /** The end, with an error for the reader or without; what waits is dropped unless it is an error. */
  fail(error: unknown): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    if (error === undefined) this.#waiting.length = 0;
    this.#options.signal?.removeEventListener("abort", this.#onAbort);
    this.#onNotReady?.(error ?? new EngineError("CLOSED", "the watch was closed"));
    this.#host.release(this);
    this.#wake?.();
  }

  readonly #onAbort = (): void => {
    this.#waiting.length = 0;
    this.fail(this.#options.signal?.reason);
  };

  /** A stream that begins later than what was asked for would leave something out (W3). */
  #begin(revision: number): void {
    if (this.#received !== undefined && revision > this.#received) {
      const gap = `asked for what follows revision ${this.#received}, a node began at ${revision}`;
      this.fail(new EngineError("INVALID_RESPONSE", gap));
      return;
    }
    this.#hasBegun = true;
    this.#refusals = undefined;
    this.#unserved = undefined;
    this.#received ??= revision;
    this.#revision = Math.max(this.#revision, this.#waiting.length > 0 ? 0 : this.#received);
    this.#onReady?.(this.#received);
  }

  #add({ events, revision, bytes }: Extract<WatchOutput, { readonly kind: "events" }>): void {
    const received = this.#received ?? 0;
    if (revision <= received) return;
    // What a node repeats must not happen twice (W2).
    const isNew = (events[0]?.revision ?? revision) > received;
    const news = isNew ? events : events.filter((event) => event.revision > received);
    this.#received = revision;
    this.#waiting.push({ batch: { revision, events: news }, bytes });
    this.#waitingEvents += news.length;
    this.#waitingBytes += bytes;
    this.#wake?.();
    if (this.#parked || !this.#isFull) return;
    this.#parked = true;
    this.#unserved = undefined;
    this.#host.park(this);
  }

  /** Progress is a promise about what came before it: nothing up to there is missing (W6). */
  #advance(revision: number): void {
    if (this.#received === undefined || revision <= this.#received) return;
    this.#received = revision;
    if (this.#waiting.length === 0) this.#revision = revision;
  }

  #handOut({ batch, bytes }: { readonly batch: WatchBatch; readonly bytes: number }): WatchBatch {
    this.#waitingEvents -= batch.events.length;
    this.#waitingBytes -= bytes;
    const isLast = this.#waiting.length === 0;
    this.#revision = isLast ? (this.#received ?? batch.revision) : batch.revision;
    if (isLast && this.#parked) {
      this.#parked = false;
      this.#host.resume(this);
    }
    return batch;
  }

  #tellEnd({ error }: { readonly error: unknown }): Result {
    this.#end = { error: undefined };
    if (error !== undefined) throw error;
    return { done: true, value: undefined };
  }

  get #isFull(): boolean {
    return this.#waitingEvents >= waitingEventsMax || this.#waitingBytes >= waitingBytesMax;
  }
}

function secondConsumer(): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    "a watch can only be read by one consumer; open another watch",
  );
}
