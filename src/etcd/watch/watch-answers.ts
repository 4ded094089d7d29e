import type { KvEvent } from "../../store/kv/history/kv-event.ts";
import { pairOf } from "../../store/kv/query/read-range.ts";
import type { KvRecord } from "../../store/kv/records/record.ts";
import type { LeaseNames } from "../../store/kv/store-state.ts";
import { stringToKey } from "../../wire/codec/key-string.ts";
import type { KvPair } from "../../wire/codec/kv-command.ts";
import type { Slab } from "../../wire/codec/slab.ts";
import { Writer } from "../../wire/codec/writer.ts";
import { WatchResponseSchema } from "../../wire/proto/etcd.ts";
import { create, type MessageInitShape, toBinary } from "../../wire/proto/index.ts";
import { etcdPair } from "../wire/etcd-pair.ts";
import {
  beginNested,
  flagSize,
  nestedSize,
  numberSize,
  pairSize,
  writeFlag,
  writeNumber,
  writePair,
} from "../wire/key-values.ts";
import { type WatchId, watchIdSize, writeWatchId } from "./watch-id.ts";

/** Encodes a watch response without events: created, canceled or progress. */
export function encodeControl(answer: MessageInitShape<typeof WatchResponseSchema>): Uint8Array {
  return toBinary(WatchResponseSchema, create(WatchResponseSchema, answer));
}

/** Encodes an event as a response field, including its tag. */
export function encodeEvent(event: KvEvent, withPrevious: boolean, leases: LeaseNames): Uint8Array {
  const { key, record, previous } = event;
  const pairWith = (held: KvRecord) => etcdPair(pairOf(key, held, false), leases);
  const pair = record === undefined ? deletedPair(event) : pairWith(record);
  const before = withPrevious && previous !== undefined ? pairWith(previous) : undefined;
  const type = record === undefined ? deleteType : 0;
  const size =
    numberSize(type) +
    nestedSize(pairSize(pair)) +
    (before === undefined ? 0 : nestedSize(pairSize(before)));
  const writer = new Writer(new Uint8Array(nestedSize(size)));
  beginNested(writer, eventTag, size);
  writeNumber(writer, 0x08, type);
  beginNested(writer, 0x12, pairSize(pair));
  writePair(writer, pair);
  if (before !== undefined) {
    beginNested(writer, 0x1a, pairSize(before));
    writePair(writer, before);
  }
  return writer.finish();
}

/**
 * Builds a response from encoded events and an encoded `ResponseHeader`. `isFragment` means that
 * more events of the same revision follow in the next response.
 */
export function encodeEvents(
  slab: Slab,
  header: Uint8Array,
  watchId: WatchId,
  events: readonly Uint8Array[],
  isFragment = false,
): Uint8Array {
  let size = nestedSize(header.length) + watchIdSize(watchId) + flagSize(isFragment);
  for (const event of events) size += event.length;
  const writer = new Writer(slab.take(size));
  beginNested(writer, 0x0a, header.length);
  writer.raw(header);
  writeWatchId(writer, 0x10, watchId);
  writeFlag(writer, 0x38, isFragment);
  for (const event of events) writer.raw(event);
  return writer.finish();
}

/**
 * Like `encodeEvents`, but splits the events into responses of at most 2 MiB (plus the header). A
 * larger event is sent alone.
 */
export function encodeInFragments(
  slab: Slab,
  header: Uint8Array,
  watchId: WatchId,
  events: readonly Uint8Array[],
): readonly Uint8Array[] {
  const answers: Uint8Array[] = [];
  let from = 0;
  let bytes = 0;
  for (const [at, event] of events.entries()) {
    if (at > from && bytes + event.length > fragmentBytesMax) {
      answers.push(encodeEvents(slab, header, watchId, events.slice(from, at), true));
      from = at;
      bytes = 0;
    }
    bytes += event.length;
  }
  answers.push(encodeEvents(slab, header, watchId, events.slice(from)));
  return answers;
}

/** A message size that etcd clients normally accept, minus space for the header. */
const fragmentBytesMax = 2 * 1024 * 1024 - 128;

/** The pair for a deleted key: only the key and the revision of the delete. */
function deletedPair({ key, revision }: KvEvent): KvPair {
  const nothing = { value: noBytes, createRevision: 0, version: 0, lease: 0 };
  return { ...nothing, key: stringToKey(key), modRevision: revision };
}

const noBytes = new Uint8Array(0);
const eventTag = 0x5a;
const deleteType = 1;
