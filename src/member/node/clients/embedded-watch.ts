import { isEngineError } from "../../../base/errors.ts";
import { countWork } from "../../../base/work.ts";
import { checkNoOptions } from "../../../client/api/arguments/no-options.ts";
import { SingleReader, type StreamOwner } from "../../../client/api/single-reader.ts";
import { tracedFailure } from "../../../client/api/traced.ts";
import {
  type KeyRecord,
  neverBegan,
  type Watch,
  type WatchBatch,
  type WatchEvent,
  type WatchOptions,
} from "../../../client/api/watch-types.ts";
import { leftOut } from "../../../client/protocol/watch-messages.ts";
import type { KvEvent } from "../../../store/kv/history/kv-event.ts";
import { visibleLease } from "../../../store/kv/leases/lease.ts";
import { type KvRecord, recordValue } from "../../../store/kv/records/record.ts";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import type { KeySpan } from "../../../wire/codec/kv-command.ts";
import type { LocalWatch, WatchSpec } from "../watch/local-watch.ts";
import type { LongTasks } from "./long-tasks.ts";

/** The node that a watch reads from. */
export interface WatchedNode {
  open(spec: WatchSpec): LocalWatch;
  copy(value: Uint8Array): Uint8Array;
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

type Taken = IteratorYieldResult<WatchBatch> | undefined;

/**
 * A watch on the in-process node. If a slow reader overflows the node's buffer, the watch resumes
 * transparently from the history after the last delivered revision, so no event is lost.
 */
export class EmbeddedWatch extends SingleReader<WatchBatch> implements Watch {
  readonly #node: WatchedNode;
  readonly #span: KeySpan;
  readonly #options: WatchOptions;
  readonly #begin: number;
  #local: LocalWatch | undefined;
  #revision: number;
  /**
   * Set a microtask after the watch opens, or by `ready`. No other kind of watch is established
   * within the call that creates it, so this one does not count as established either.
   */
  #hasBegun = false;
  /** The error that `ready` throws, if the watch ended before it began. */
  #refusal: unknown;
  #large: LargeBatch | undefined;

  /** @throws EngineError `RATE_LIMITED` or `CLOSED` */
  constructor(node: WatchedNode, span: KeySpan, options: WatchOptions, owner: StreamOwner) {
    super("watch", options.signal, owner);
    this.#node = node;
    this.#span = span;
    this.#options = options;
    const { fromRevision } = options;
    this.#revision = fromRevision === undefined ? 0 : fromRevision - 1;
    try {
      this.#local = this.#openAt(fromRevision ?? 0);
      this.#revision = this.#local.revision;
    } catch (error) {
      // Other clients learn only from the node's response that it refuses a revision or a key.
      if (!isEngineError(error, "COMPACTED") && !isEngineError(error, "INVALID_REQUEST"))
        throw error;
      this.end(error);
    }
    this.#begin = this.#revision;
    this.open();
    void Promise.resolve().then(() => {
      this.#hasBegun = true;
    });
  }

  get revision(): number {
    return this.#revision;
  }

  async ready(...extra: []): Promise<number> {
    checkNoOptions("ready", extra);
    this.#hasBegun = true;
    if (this.#refusal === undefined) return this.#begin;
    return await tracedFailure(this.#refusal, this.#options.signal);
  }

  protected take(): Taken {
    if (this.#large !== undefined) return this.#takeLarge(this.#large);
    while (this.#local !== undefined) {
      try {
        const message = this.#local.take();
        if (message === undefined) return undefined;
        if (message.kind === "events" && message.events.length > eventsPerSlice) {
          this.#copyLater({ revision: message.revision, events: message.events, copies: [] });
          return undefined;
        }
        const { revision } = message;
        this.#revision = revision;
        if (message.kind === "events")
          return { done: false, value: { revision, events: this.#copiesOf(message.events) } };
      } catch (error) {
        this.#afterEnd(error);
      }
    }
    return undefined;
  }

  protected release(error: unknown): void {
    if (!this.#hasBegun) this.#refusal = neverBegan(error);
    const local = this.#local;
    this.#local = undefined;
    this.#large = undefined;
    local?.close();
  }

  #copyLater(large: LargeBatch): void {
    const { events, copies } = large;
    this.#large = large;
    this.#node.tasks.add(() => {
      if (this.#large !== large) return true;
      copies.push(...this.#copiesOf(events.slice(copies.length, copies.length + eventsPerSlice)));
      this.wake();
      return copies.length === events.length;
    });
  }

  #takeLarge({ revision, events, copies }: LargeBatch): Taken {
    if (copies.length < events.length) return undefined;
    this.#large = undefined;
    this.#revision = revision;
    return { done: false, value: { revision, events: copies } };
  }

  /** Resumes from the history after an overflow. An engine shutdown ends the watch cleanly. */
  #afterEnd(error: unknown): void {
    try {
      if (!isEngineError(error, "WATCH_BUFFER_OVERFLOW")) throw error;
      this.#local = this.#openAt(this.#revision + 1);
    } catch (failure) {
      this.end(isEngineError(failure, "CLOSED") ? undefined : failure);
    }
  }

  #openAt(startRevision: number): LocalWatch {
    const { previous, only } = this.#options;
    const local = this.#node.open({
      ...this.#span,
      startRevision,
      prevKv: previous === true,
      ...leftOut(only),
      progress: true,
    });
    local.onReadable = () => this.wake();
    return local;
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
    const value = this.#node.copy(recordValue(record));
    return { key, value, createRevision, modRevision, version, lease };
  }
}
