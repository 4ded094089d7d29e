import type { LogIndex, Term } from "../../base/ids.ts";
import {
  type CommandPayload,
  type Entry,
  NOOP,
  type NoopPayload,
  type Payload,
} from "../../raft/entry.ts";
import { UnknownChangeError } from "./codec-error.ts";
import {
  type ChangeDraft,
  finishMembershipChange,
  newChangeDraft,
  readMembershipChange,
} from "./membership-change-decoder.ts";
import { Reader } from "./reader.ts";
import type { Slab } from "./slab.ts";

/**
 * Decodes a `d_engine.common.Entry`. The command is a view of `bytes`, or a copy in `slab` if
 * given. Throws `CodecError` for malformed bytes, an index or term above 2^53 - 1, or a missing
 * payload. Throws `UnknownChangeError` for a membership change that this version cannot read.
 */
export function decodeEntry(bytes: Uint8Array, slab?: Slab): Entry {
  return readEntry(new Reader(bytes, slab));
}

/** Like `decodeEntry`, but reads from `reader` up to its limit. */
export function readEntry(reader: Reader): Entry {
  return finishEntry(reader, readEntryDraft(reader));
}

/** An entry whose wire format has been checked but whose contents are not yet validated. */
export interface EntryDraft {
  readonly index: LogIndex;
  readonly term: Term;
  readonly payload: PayloadDraft | undefined;
}

/**
 * The parsing step of `readEntry`. All entries of a message are parsed before any is validated,
 * because an unknown membership change may stop the node only if it came in an intact message.
 */
export function readEntryDraft(reader: Reader): EntryDraft {
  let index = 0;
  let term = 0;
  let payload: PayloadDraft | undefined;
  while (reader.hasMore()) {
    const tag = reader.tag("Entry");
    switch (tag) {
      case 0x08:
        index = reader.uint64("Entry.index");
        break;
      case 0x10:
        term = reader.uint64("Entry.term");
        break;
      case 0x1a: {
        const outer = reader.enter("Entry.payload");
        payload = readPayloadDraft(reader, payload);
        reader.leave(outer);
        break;
      }
      default:
        reader.skipUnknown("Entry", tag, tag >>> 3 <= 3);
    }
  }
  return { index: index as LogIndex, term: term as Term, payload };
}

/** The validation step of `readEntry`. */
export function finishEntry(reader: Reader, draft: EntryDraft): Entry {
  const payload = finishPayload(reader, draft.payload, "Entry");
  // Only membership changes need converting; any other draft is already a valid entry.
  if (payload === draft.payload) return draft as Entry;
  return { index: draft.index, term: draft.term, payload };
}

/** Validates all entries of a message. Reports an unknown change only if no entry is malformed. */
export function finishEntries(reader: Reader, drafts: readonly EntryDraft[]): Entry[] {
  const entries: Entry[] = [];
  let unknownChange: UnknownChangeError | undefined;
  for (const draft of drafts) {
    try {
      entries.push(finishEntry(reader, draft));
    } catch (error) {
      if (!(error instanceof UnknownChangeError)) throw error;
      unknownChange ??= error;
    }
  }
  if (unknownChange !== undefined) throw unknownChange;
  return entries;
}

/** Decodes a `d_engine.common.EntryPayload`. Memory ownership and errors match `decodeEntry`. */
export function decodePayload(bytes: Uint8Array, slab?: Slab): Payload {
  const reader = new Reader(bytes, slab);
  return finishPayload(reader, readPayloadDraft(reader, undefined), "EntryPayload");
}

/** A partially decoded payload. A repeated occurrence is merged into the first. */
type PayloadDraft = NoopPayload | CommandPayload | ChangeDraft;

function readPayloadDraft(
  reader: Reader,
  before: PayloadDraft | undefined,
): PayloadDraft | undefined {
  let draft = before;
  while (reader.hasMore()) {
    const tag = reader.tag("EntryPayload");
    switch (tag) {
      case 0x0a: {
        const outer = reader.enter("EntryPayload.noop");
        while (reader.hasMore()) reader.skipUnknown("Noop", reader.tag("Noop"), false);
        reader.leave(outer);
        draft = NOOP;
        break;
      }
      case 0x12:
        draft = { kind: "command", command: reader.byteField("EntryPayload.command") };
        break;
      case 0x1a: {
        const change = draft?.kind === "configDraft" ? draft : newChangeDraft();
        const outer = reader.enter("EntryPayload.config");
        readMembershipChange(reader, change);
        reader.leave(outer);
        draft = change;
        break;
      }
      default:
        reader.skipUnknown("EntryPayload", tag, tag >>> 3 <= 3);
    }
  }
  return draft;
}

function finishPayload(reader: Reader, draft: PayloadDraft | undefined, message: string): Payload {
  if (draft === undefined) reader.fail(message, "no payload of a known type");
  if (draft.kind !== "configDraft") return draft;
  return { kind: "config", change: finishMembershipChange(draft) };
}
