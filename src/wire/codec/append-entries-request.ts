import type { LogIndex, NodeId, Term } from "../../base/ids.ts";
import type { AppendEntries } from "../../raft/message.ts";
import { type EntryDraft, finishEntries, finishEntry, readEntryDraft } from "./entry-decoder.ts";
import { entrySize, writeEntryFields } from "./entry-encoder.ts";
import { plainEntry } from "./plain-entry.ts";
import { Reader } from "./reader.ts";
import { ITEM_FIELDS_MAX, REQUEST_FIELDS_MAX } from "./request-limits.ts";
import type { Slab } from "./slab.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

/**
 * Codec for `d_engine.server.replication.AppendEntriesRequest`, the wire form of the core's
 * `AppendEntries`. Field 100 is our extension: the round number that the response echoes
 * (rule: verified-match).
 */

const message = "AppendEntriesRequest";
const termTag = 0x08;
const leaderIdTag = 0x10;
const prevIndexTag = 0x18;
const prevTermTag = 0x20;
const entriesTag = 0x2a;
const leaderCommitTag = 0x30;
const roundTag = 800;

/** Exact encoded size in bytes. */
export function appendEntriesRequestSize(request: AppendEntries): number {
  let size =
    uintFieldSize(request.term) +
    uintFieldSize(request.leaderId) +
    uintFieldSize(request.prev.index) +
    uintFieldSize(request.prev.term) +
    uintFieldSize(request.leaderCommit);
  // Tags take two bytes for field numbers 16 and above.
  if (request.round !== 0) size += 1 + uintFieldSize(request.round);
  for (const entry of request.entries) size += delimitedSize(entrySize(entry));
  return size;
}

/**
 * Encodes the request, into `slab` if given. Throws `CodecError` for out-of-range numbers, and any
 * error from `writeEntry`.
 */
export function encodeAppendEntriesRequest(request: AppendEntries, slab?: Slab): Uint8Array {
  const size = appendEntriesRequestSize(request);
  const writer = new Writer(slab?.take(size) ?? new Uint8Array(size));
  writer.uint64Field(termTag, request.term, `${message}.term`);
  writer.nodeIdField(leaderIdTag, request.leaderId, `${message}.leader_id`);
  writer.uint64Field(prevIndexTag, request.prev.index, `${message}.prev_log_index`);
  writer.uint64Field(prevTermTag, request.prev.term, `${message}.prev_log_term`);
  for (const entry of request.entries) {
    writer.byte(entriesTag);
    writer.varint(entrySize(entry));
    writeEntryFields(writer, entry);
  }
  writer.uint64Field(leaderCommitTag, request.leaderCommit, `${message}.leader_commit_index`);
  writer.longTagUint64Field(roundTag, request.round, `${message}.round`);
  return writer.finish();
}

/**
 * Throws `CodecError` for malformed bytes, numbers above 2^53 - 1, leader id 0 or an entry without
 * a payload, and `UnknownChangeError` like `decodeEntry`. Commands are views of `bytes`, or copies
 * in `slab` if given.
 */
export function decodeAppendEntriesRequest(bytes: Uint8Array, slab?: Slab): AppendEntries {
  const reader = new Reader(bytes, slab);
  reader.limitFields(REQUEST_FIELDS_MAX);
  const drafts: EntryDraft[] = [];
  let term = 0;
  let leaderId = 0;
  let prevIndex = 0;
  let prevTerm = 0;
  let leaderCommit = 0;
  let round = 0;
  while (reader.hasMore()) {
    const tag = reader.tag(message);
    switch (tag) {
      case termTag:
        term = reader.uint64(`${message}.term`);
        break;
      case leaderIdTag:
        leaderId = reader.uint32(`${message}.leader_id`);
        break;
      case prevIndexTag:
        prevIndex = reader.uint64(`${message}.prev_log_index`);
        break;
      case prevTermTag:
        prevTerm = reader.uint64(`${message}.prev_log_term`);
        break;
      case entriesTag: {
        reader.allowFields(ITEM_FIELDS_MAX);
        const outer = reader.enter(`${message}.entries`);
        const plain = plainEntry(bytes, reader.position, reader.limit, slab);
        if (plain !== undefined) reader.position = reader.limit;
        const draft = (plain as EntryDraft | undefined) ?? readEntryDraft(reader);
        // Fail now rather than after reading a million more empty entries.
        if (draft.payload === undefined) finishEntry(reader, draft);
        drafts.push(draft);
        reader.leave(outer);
        break;
      }
      case leaderCommitTag:
        leaderCommit = reader.uint64(`${message}.leader_commit_index`);
        break;
      case roundTag:
        round = reader.uint64(`${message}.round`);
        break;
      default:
        reader.skipUnknown(message, tag, tag >>> 3 <= 6 || tag >>> 3 === 100);
    }
  }
  if (leaderId === 0) reader.fail(`${message}.leader_id`, "invalid node id 0: ids start at 1");
  return {
    kind: "appendEntries",
    term: term as Term,
    leaderId: leaderId as NodeId,
    prev: { term: prevTerm as Term, index: prevIndex as LogIndex },
    entries: finishEntries(reader, drafts),
    leaderCommit: leaderCommit as LogIndex,
    round,
  };
}
