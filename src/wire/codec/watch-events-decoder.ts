import type { KvPair } from "./kv-command.ts";
import { readPair } from "./kv-range-result-decoder.ts";
import { Reader } from "./reader.ts";
import type { Slab } from "./slab.ts";
import { bytesToUtf8 } from "./utf8.ts";
import type { WatchedChange } from "./watch-events-encoder.ts";

/** A response for one watch on a watch stream. */
export type WatchAnswer = { readonly id: number } & (
  | { readonly kind: "created" | "progress"; readonly revision: number }
  | {
      readonly kind: "events";
      readonly changes: readonly WatchedChange[];
      /** The last revision in this response. All events up to it have been delivered. */
      readonly revision: number;
    }
  | {
      readonly kind: "canceled";
      readonly code: number;
      readonly message: string;
      /** The oldest available revision if the watch was canceled by compaction; otherwise 0. */
      readonly compactRevision: number;
    }
  /** A response type from a newer version. */
  | { readonly kind: "unknown" }
);

/**
 * Decodes a `d_engine.kv.v1.WatchStreamResponse` and the responses batched with it. Keys and values
 * are copied into `slab`, since a view would retain the whole message.
 *
 * @throws CodecError for a malformed message, including an event without a key
 */
export function decodeWatchAnswers(body: Uint8Array, slab: Slab): readonly WatchAnswer[] {
  const reader = new Reader(body, slab);
  const others: Batch = [];
  const answers: WatchAnswer[] = [];
  let copiedBytes = 0;
  let last: Extract<WatchAnswer, { readonly kind: "events" }> | undefined;
  for (const answer of [readResponse(reader, others), ...others]) {
    if (answer.kind !== "same") {
      if (answer.kind === "events") last = answer;
      answers.push(answer);
      continue;
    }
    if (last === undefined) return reader.fail(`${message}.same_events`, "no events precede it");
    for (const change of last.changes) copiedBytes += watchedBytes(change);
    if (copiedBytes > copiedBytesMax)
      reader.fail(`${message}.same_events`, `stands for over ${copiedBytesMax} bytes`);
    const changes = last.changes.map((change) => copyOf(change, slab));
    answers.push({ id: answer.id, kind: "events", changes, revision: last.revision });
  }
  return answers;
}

/** A node lets one message stand for a quarter of this. */
const copiedBytesMax = 4 * 1024 * 1024;

/** Returns the size of the keys and values of a change. */
export function watchedBytes({ pair, previous }: WatchedChange): number {
  return (
    pair.key.length +
    pair.value.length +
    (previous === undefined ? 0 : previous.key.length + previous.value.length)
  );
}

type Batch = (WatchAnswer | SameEvents)[];

interface SameEvents {
  readonly id: number;
  readonly kind: "same";
}

/** Each watch owns the keys and values that it receives. */
function copyOf({ deleted, pair, previous }: WatchedChange, slab: Slab): WatchedChange {
  return {
    deleted,
    pair: copyOfPair(pair, slab),
    previous: previous && copyOfPair(previous, slab),
  };
}

function copyOfPair(pair: KvPair, slab: Slab): KvPair {
  const { createRevision, modRevision, version, lease } = pair;
  return {
    key: slab.copy(pair.key),
    value: slab.copy(pair.value),
    createRevision,
    modRevision,
    version,
    lease,
  };
}

const message = "WatchStreamResponse";

function readResponse(reader: Reader, others: Batch | undefined): WatchAnswer | SameEvents {
  const draft = new ResponseDraft();
  let isSame = false;
  while (reader.hasMore()) {
    const tag = reader.tag(message);
    if (tag === 0x08) draft.id = reader.uint64("WatchStreamResponse.id");
    else if (tag === 0x12) draft.begin("created").read(reader, readCreated);
    else if (tag === 0x1a) draft.begin("events").read(reader, readEvents);
    else if (tag === 0x20) draft.begin("progress").revision = reader.uint64(`${message}.progress`);
    else if (tag === 0x2a) draft.begin("canceled").read(reader, readCanceled);
    else if (tag === 0x32) readMore(reader, others);
    else if (tag === 0x38) isSame = reader.flag("WatchStreamResponse.same_events");
    else reader.skipUnknown(message, tag, tag >>> 3 <= 7);
  }
  return isSame && draft.kind === "unknown" ? { id: draft.id, kind: "same" } : draft.finish();
}

/** Reads a batched response. Batches do not nest, so inner batches are skipped. */
function readMore(reader: Reader, others: Batch | undefined): void {
  const outer = reader.enter("WatchStreamResponse.more");
  if (others === undefined) reader.position = reader.limit;
  else others.push(readResponse(reader, undefined));
  reader.leave(outer);
}

/** A partially decoded response. The last oneof member wins. */
class ResponseDraft {
  id = 0;
  kind: WatchAnswer["kind"] = "unknown";
  revision = 0;
  changes: WatchedChange[] = [];
  code = 0;
  message = "";
  compactRevision = 0;

  /** Merges into the current oneof member if it repeats, and resets the draft otherwise. */
  begin(kind: WatchAnswer["kind"]): this {
    if (this.kind === kind) return this;
    this.kind = kind;
    this.revision = 0;
    if (this.changes.length > 0) this.changes = [];
    this.code = 0;
    this.message = "";
    this.compactRevision = 0;
    return this;
  }

  read(reader: Reader, into: (reader: Reader, draft: ResponseDraft) => void): void {
    const outer = reader.enter(message);
    into(reader, this);
    reader.leave(outer);
  }

  finish(): WatchAnswer {
    const { id, kind, revision } = this;
    if (kind === "events") return { id, kind, changes: this.changes, revision };
    if (kind === "unknown") return { id, kind };
    if (kind !== "canceled") return { id, kind, revision };
    const { code, message: text, compactRevision } = this;
    return { id, kind, code, message: text, compactRevision };
  }
}

function readCreated(reader: Reader, draft: ResponseDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("WatchCreated");
    if (tag === 0x08) draft.revision = reader.uint64("WatchCreated.revision");
    else reader.skipUnknown("WatchCreated", tag, tag >>> 3 === 1);
  }
}

function readEvents(reader: Reader, draft: ResponseDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("WatchEvents");
    if (tag === 0x0a) {
      const outer = reader.enter("WatchEvents.events");
      draft.changes.push(readChange(reader));
      reader.leave(outer);
    } else if (tag === 0x10) draft.revision = reader.uint64("WatchEvents.revision");
    else reader.skipUnknown("WatchEvents", tag, tag >>> 3 <= 2);
  }
}

function readChange(reader: Reader): WatchedChange {
  let deleted = false;
  let pair: KvPair | undefined;
  let previous: KvPair | undefined;
  while (reader.hasMore()) {
    const tag = reader.tag("WatchEvent");
    if (tag === 0x08) deleted = reader.flag("WatchEvent.deleted");
    else if (tag === 0x12) pair = readNestedPair(reader, "WatchEvent.kv");
    else if (tag === 0x1a) previous = readNestedPair(reader, "WatchEvent.prev_kv");
    else reader.skipUnknown("WatchEvent", tag, tag >>> 3 <= 3);
  }
  if (pair === undefined) reader.fail("WatchEvent.kv", "event has no key");
  return { deleted, pair, previous };
}

function readNestedPair(reader: Reader, field: string): KvPair {
  const outer = reader.enter(field);
  const pair = readPair(reader);
  reader.leave(outer);
  return pair;
}

function readCanceled(reader: Reader, draft: ResponseDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("WatchCanceled");
    if (tag === 0x08) draft.code = reader.uint32("WatchCanceled.code");
    else if (tag === 0x12) {
      const field = "WatchCanceled.message";
      draft.message = bytesToUtf8(reader.byteField(field), field);
    } else if (tag === 0x18)
      draft.compactRevision = reader.uint64("WatchCanceled.compact_revision");
    else reader.skipUnknown("WatchCanceled", tag, tag >>> 3 <= 3);
  }
}
