import { flagSize, writeFlag, writeHeader } from "./fields.ts";
import type { KvPair } from "./kv-command.ts";
import { pairSize, writePair } from "./kv-range-result-encoder.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

/** A change to one key, as delivered to watchers. */
export interface WatchedChange {
  readonly deleted: boolean;
  /** For a delete, holds the key with the revision of the delete as its mod revision. */
  readonly pair: KvPair;
  readonly previous: KvPair | undefined;
}

/**
 * Encodes a `d_engine.kv.v1.WatchEvents` with all changes of one or more complete revisions, the
 * last of which is `revision`. Encodings can be concatenated if all but the last use revision 0.
 */
export function encodeWatchEvents(changes: readonly WatchedChange[], revision: number): Uint8Array {
  const sizes = changes.map(changeSize);
  const size = sizes.reduce((sum, each) => sum + delimitedSize(each), uintFieldSize(revision));
  const writer = new Writer(new Uint8Array(size));
  for (const [at, change] of changes.entries()) {
    writeHeader(writer, 0x0a, sizes[at]!);
    writeChange(writer, change);
  }
  writer.uint64Field(0x10, revision, "WatchEvents.revision");
  return writer.finish();
}

/** Wraps encoded events in a `d_engine.kv.v1.WatchStreamResponse` for watch `id`. */
export function encodeWatchAnswer(id: number, events: Uint8Array): Uint8Array {
  const size = uintFieldSize(id) + delimitedSize(events.length);
  const writer = new Writer(new Uint8Array(size));
  writeResponseHeader(writer, id, events.length);
  writer.raw(events);
  return writer.finish();
}

/** Encodes a response that gives watch `id` the same events as the response before it in a batch. */
export function encodeSameEvents(id: number): Uint8Array {
  const writer = new Writer(new Uint8Array(uintFieldSize(id) + flagSize(true)));
  writer.uint64Field(0x08, id, "WatchStreamResponse.id");
  writeFlag(writer, 0x38, true);
  return writer.finish();
}

/** Encodes a watch response's header. The caller appends `eventsBytes` bytes of events. */
export function encodeWatchAnswerHead(id: number, eventsBytes: number): Uint8Array {
  const size = uintFieldSize(id) + delimitedSize(eventsBytes) - eventsBytes;
  const writer = new Writer(new Uint8Array(size));
  writeResponseHeader(writer, id, eventsBytes);
  return writer.finish();
}

/** Batches one or more encoded responses into a `WatchStreamResponse`. Batches cannot nest. */
export function joinWatchAnswers(answers: readonly Uint8Array[]): Uint8Array {
  const [first, ...others] = answers as readonly [Uint8Array, ...Uint8Array[]];
  if (others.length === 0) return first;
  const size = others.reduce((sum, { length }) => sum + delimitedSize(length), first.length);
  const writer = new Writer(new Uint8Array(size));
  writer.raw(first);
  for (const answer of others) {
    writeHeader(writer, 0x32, answer.length);
    writer.raw(answer);
  }
  return writer.finish();
}

function writeResponseHeader(writer: Writer, id: number, eventsBytes: number): void {
  writer.uint64Field(0x08, id, "WatchStreamResponse.id");
  writeHeader(writer, 0x1a, eventsBytes);
}

function changeSize({ deleted, pair, previous }: WatchedChange): number {
  const size = flagSize(deleted) + delimitedSize(pairSize(pair));
  return previous === undefined ? size : size + delimitedSize(pairSize(previous));
}

function writeChange(writer: Writer, { deleted, pair, previous }: WatchedChange): void {
  writeFlag(writer, 0x08, deleted);
  writeHeader(writer, 0x12, pairSize(pair));
  writePair(writer, pair);
  if (previous === undefined) return;
  writeHeader(writer, 0x1a, pairSize(previous));
  writePair(writer, previous);
}
