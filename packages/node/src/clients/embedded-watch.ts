import type { KeyRecord, Watch, WatchBatch, WatchEvent, WatchOptions } from "@d-engine/client";
import { leftOut, tracedFailure } from "@d-engine/client/internal";
import { type KeySpan, stringToKey } from "@d-engine/codec";
import { countWork, EngineError, isEngineError } from "@d-engine/core";
import { type KvEvent, type KvRecord, recordValue, visibleLease } from "@d-engine/kv";
import type { LocalWatch, WatchSpec } from "../watch/local-watch.js";
import type { LongTasks } from "./long-tasks.js";
import type { ProcessRef } from "./process-ref.js";

export interface EmbeddedWatchOwner {
  /** Opens a watch on this node, which ends when `options.signal` aborts. */
  open(spec: WatchSpec, options: WatchOptions): LocalWatch;
  copy(value: Uint8Array): Uint8Array;
  ended(watch: EmbeddedWatch): void;
  readonly keepAlive: ProcessRef;
  readonly tasks: LongTasks;
}

/** Maximum number of events copied per event-loop iteration, which takes a few milliseconds. */
const eventsPerSlice = 4_000;

/** A batch of more than `eventsPerSlice` events, with the copies made so far. */
interface LargeBatch {
  readonly revision: number;
  readonly events: readonly KvEvent[];
  readonly copies: WatchEvent[];
}

type Result = IteratorResult<WatchBatch, undefined>;

/**
 * A watch on the in-process node. If a slow reader overflows the node's buffer, the watch resumes
 * transparently from the history after the last delivered revision, so no event is lost.
 */
export class EmbeddedWatch implements Watch {
  readonly #owner: EmbeddedWatchOwner;
  readonly #span: KeySpan;
  readonly #options: WatchOptions;
  readonly #begin: number;
  #local: LocalWatch | undefined;
  #revision: number;
  /** The error that prevented the watch from opening, which `ready` rethrows. */
  readonly #refusal: unknown;
  /** The error that the next call of `next` throws. */
  #failure: unknown;
  #waiting: Settle | undefined;
  #large: LargeBatch | undefined;
  #iterated = false;

  /** @throws EngineError `INVALID_REQUEST`, `RATE_LIMITED`, `CLOSED`, or the abort reason */
  constructor(owner: EmbeddedWatchOwner, span: KeySpan, options: WatchOptions) {
    this.#owner = owner;
    this.#span = span;
    this.#options = options;
    const { fromRevision } = options;
    checkFrom(fromRevision);
    this.#revision = fromRevision === undefined ? 0 : fromRevision - 1;
    try {
      this.#local = this.#open(fromRevision ?? 0);
      this.#revision = this.#local.revision;
    } catch (error) {
      if (!isEngineError(error, "COMPACTED")) throw error;
      this.#refusal = error;
      this.#failure = error;
    }
    this.#begin = this.#revision;
  }

  get revision(): number {
    return this.#revision;
  }

  get isOver(): boolean {
    return this.#local === undefined;
  }

  async ready(): Promise<number> {
    if (this.#refusal !== undefined) return await tracedFailure(this.#refusal, undefined);
    return this.#begin;
  }

  [Symbol.asyncIterator](): this {
    if (this.#iterated) throw secondConsumer();
    this.#iterated = true;
    return this;
  }

  /** Thousands of watches may be waiting, so a pending call allocates only its promise. */
  next(): Promise<Result> {
    if (this.#waiting !== undefined) return Promise.reject(secondConsumer());
    try {
      const result = this.#take();
      if (result !== undefined) return Promise.resolve(result);
    } catch (error) {
      return tracedFailure(error, this.#options.signal);
    }
    this.#owner.keepAlive.enter();
    return new Promise((resolve) => {
      this.#waiting = resolve;
    });
  }

  async return(): Promise<Result> {
    this.close();
    return { done: true, value: undefined };
  }

  /** Ends the watch without an error and drops unread events. Idempotent. */
  close(): void {
    this.#failure = undefined;
    this.#end();
    this.#settle();
  }

  /** Settles the pending `next` call, if a result is available. */
  #settle(): void {
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    let settled = true;
    try {
      const result = this.#take();
      if (result === undefined) settled = false;
      else waiting(result);
    } catch (error) {
      waiting(tracedFailure(error, this.#options.signal));
    }
    if (!settled) return;
    this.#waiting = undefined;
    this.#owner.keepAlive.leave();
  }

  /** Returns the next result, or `undefined` if none is ready yet. */
  #take(): Result | undefined {
    if (this.#large === undefined) return this.#takeFromNode();
    const { signal } = this.#options;
    if (signal?.aborted !== true) return this.#takeLarge(this.#large);
    this.#end();
    throw signal.reason;
  }

  #takeFromNode(): Result | undefined {
    while (this.#local !== undefined) {
      try {
        const message = this.#local.take();
        if (message === undefined) return undefined;
        if (message.kind === "events" && message.events.length > eventsPerSlice) {
          this.#copyLater({ revision: message.revision, events: message.events, copies: [] });
          return undefined;
        }
        this.#revision = message.revision;
        if (message.kind === "events") {
          return {
            done: false,
            value: { revision: message.revision, events: this.#copiesOf(message.events) },
          };
        }
      } catch (error) {
        this.#afterEnd(error);
      }
    }
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
    return { done: true, value: undefined };
  }

  #copyLater(large: LargeBatch): void {
    const { events, copies } = large;
    this.#large = large;
    this.#owner.tasks.add(() => {
      if (this.#large !== large) return true;
      copies.push(...this.#copiesOf(events.slice(copies.length, copies.length + eventsPerSlice)));
      this.#settle();
      return copies.length === events.length;
    });
  }

  #takeLarge({ revision, events, copies }: LargeBatch): Result | undefined {
    if (copies.length < events.length) return undefined;
    this.#large = undefined;
    this.#revision = revision;
    return { done: false, value: { revision, events: copies } };
  }

  /** Resumes from the history after an overflow. An engine shutdown ends the watch cleanly. */
  #afterEnd(error: unknown): void {
    try {
      if (!isEngineError(error, "WATCH_BUFFER_OVERFLOW")) throw error;
      this.#local = this.#open(this.#revision + 1);
    } catch (failure) {
      const aborted = this.#options.signal?.aborted === true;
      if (aborted || !isEngineError(failure, "CLOSED")) this.#failure = failure;
      this.#end();
    }
  }

  #open(startRevision: number): LocalWatch {
    const { previous, only } = this.#options;
    const spec = {
      ...this.#span,
      startRevision,
      prevKv: previous === true,
      ...leftOut(only),
      progress: true,
    };
    const local = this.#owner.open(spec, this.#options);
    local.onReadable = () => this.#settle();
    return local;
  }

  #end(): void {
    const local = this.#local;
    if (local === undefined) return;
    this.#local = undefined;
    this.#large = undefined;
    local.close();
    this.#owner.ended(this);
  }

  #copiesOf(events: readonly KvEvent[]): WatchEvent[] {
    countWork("telling watches", events.length);
    return events.map((event) => this.#eventOf(event));
  }

  #eventOf({ revision, key: name, record, previous: before }: KvEvent): WatchEvent {
    const key = stringToKey(name);
    const previous = before && this.#recordOf(stringToKey(name), before);
    if (record === undefined) return { kind: "delete", revision, key, previous };
    return { kind: "put", revision, record: this.#recordOf(key, record), previous };
  }

  /** Copies the record, because users must not get references to the store's bytes. */
  #recordOf(key: Uint8Array, record: KvRecord): KeyRecord {
    const { createRevision, modRevision, version } = record;
    const lease = visibleLease(record.lease);
    const value = this.#owner.copy(recordValue(record));
    return { key, value, createRevision, modRevision, version, lease };
  }
}

/** Settles the pending call of `next`. */
type Settle = (result: Result | Promise<never>) => void;

function checkFrom(revision: number | undefined): void {
  if (revision === undefined || (Number.isSafeInteger(revision) && revision >= 1)) return;
  const message = `fromRevision must be a positive integer, got ${revision}`;
  throw new EngineError("INVALID_REQUEST", message);
}

function secondConsumer(): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    "a watch can only be read by one consumer; open another watch",
  );
}
