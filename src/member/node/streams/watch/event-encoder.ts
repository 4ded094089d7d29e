import type { Clock } from "../../../../base/ports/clock.ts";
import { countWork } from "../../../../base/work.ts";
import type { KvEvent } from "../../../../store/kv/history/kv-event.ts";
import { visibleLease } from "../../../../store/kv/leases/lease.ts";
import { type KvRecord, recordValue } from "../../../../store/kv/records/record.ts";
import { stringToKey } from "../../../../wire/codec/key-string.ts";
import type { KvPair } from "../../../../wire/codec/kv-command.ts";
import {
  encodeWatchEvents,
  type WatchedChange,
} from "../../../../wire/codec/watch-events-encoder.ts";
import { eventBytes } from "../../watch/shared-event-batch.ts";
import type { SharedAnswer } from "../unread-answers.ts";

/** An encoded `WatchEvents` message in consecutive chunks, shared by all streams that send it. */
export interface EncodedEvents extends SharedAnswer {
  readonly pieces: readonly Uint8Array[];
}

/**
 * Limits on how much is encoded per event-loop iteration. Reaching them takes a few milliseconds.
 */
const pieceEventsMax = 2_000;
const pieceBytesMax = 1024 * 1024;

/**
 * Encodes events for a node's watches. Watches that receive the same events share one list, which
 * is encoded once for all streams. A long list is encoded over several event-loop iterations.
 */
export class EventEncoder {
  readonly #clock: Pick<Clock, "defer">;
  #newest: readonly KvEvent[] | undefined;
  #encoded: EncodedEvents = { pieces: [], bytes: 0, holders: 0 };
  /** Encodings of long lists, cached for as long as the list is referenced. */
  readonly #long = new WeakMap<readonly KvEvent[], LongEncoding>();

  constructor(clock: Pick<Clock, "defer">) {
    this.#clock = clock;
  }

  /** Returns the encoding. For a long list, returns `undefined` and calls `later` when done. */
  encode(
    events: readonly KvEvent[],
    revision: number,
    later: (encoded: EncodedEvents) => void,
  ): EncodedEvents | undefined {
    if (events === this.#newest) return this.#encoded;
    if (isLong(events)) return this.#encodeLong(events, revision, later);
    const bytes = encodeWatchEvents(events.map(changeOf), revision);
    countWork("encoding answers", events.length + bytes.length / 1024);
    this.#newest = events;
    this.#encoded = { pieces: [bytes], bytes: bytes.length, holders: 0 };
    return this.#encoded;
  }

  #encodeLong(
    events: readonly KvEvent[],
    revision: number,
    later: (encoded: EncodedEvents) => void,
  ): EncodedEvents | undefined {
    let encoding = this.#long.get(events);
    if (encoding === undefined) {
      encoding = new LongEncoding(events, revision);
      this.#long.set(events, encoding);
      this.#clock.defer(() => this.#encodeNextPiece(encoding as LongEncoding));
    }
    if (encoding.isDone) return encoding;
    encoding.waiting.push(later);
    return undefined;
  }

  #encodeNextPiece(encoding: LongEncoding): void {
    encoding.addPiece();
    if (!encoding.isDone) {
      this.#clock.defer(() => this.#encodeNextPiece(encoding));
      return;
    }
    for (const later of encoding.waiting.splice(0)) later(encoding);
  }
}

class LongEncoding implements EncodedEvents {
  readonly pieces: Uint8Array[] = [];
  readonly waiting: ((encoded: EncodedEvents) => void)[] = [];
  bytes = 0;
  holders = 0;
  isDone = false;
  readonly #revision: number;
  /** The events to encode. Cleared when done, because the list is this object's cache key. */
  #events: readonly KvEvent[];
  #next = 0;

  constructor(events: readonly KvEvent[], revision: number) {
    this.#events = events;
    this.#revision = revision;
  }

  addPiece(): void {
    const events = this.#events;
    const changes: WatchedChange[] = [];
    let bytes = 0;
    while (this.#next < events.length && changes.length < pieceEventsMax && bytes < pieceBytesMax) {
      const event = events[this.#next]!;
      this.#next += 1;
      changes.push(changeOf(event));
      bytes += eventBytes(event);
    }
    this.isDone = this.#next === events.length;
    const piece = encodeWatchEvents(changes, this.isDone ? this.#revision : 0);
    countWork("encoding answers", changes.length + piece.length / 1024);
    this.pieces.push(piece);
    this.bytes += piece.length;
    if (this.isDone) this.#events = [];
  }
}

function isLong(events: readonly KvEvent[]): boolean {
  if (events.length > pieceEventsMax) return true;
  let bytes = 0;
  for (const event of events) bytes += eventBytes(event);
  return bytes > 4 * pieceBytesMax;
}

function changeOf({ revision, key, record, previous }: KvEvent): WatchedChange {
  const bytes = stringToKey(key);
  return {
    deleted: record === undefined,
    pair: record === undefined ? deletedPair(bytes, revision) : pairOf(bytes, record),
    previous: previous && pairOf(bytes, previous),
  };
}

function pairOf(key: Uint8Array, record: KvRecord): KvPair {
  const { createRevision, modRevision, version } = record;
  const lease = visibleLease(record.lease);
  return { key, value: recordValue(record), createRevision, modRevision, version, lease };
}

function deletedPair(key: Uint8Array, modRevision: number): KvPair {
  return { key, value: noBytes, createRevision: 0, modRevision, version: 0, lease: 0 };
}

const noBytes: Uint8Array = new Uint8Array(0);
