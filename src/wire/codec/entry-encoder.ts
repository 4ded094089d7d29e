import { assertNever } from "../../base/invariant.ts";
import type { Entry, Payload } from "../../raft/entry.ts";
import { membershipChangeSize, writeMembershipChange } from "./membership-change-encoder.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

/**
 * Encoder for `d_engine.common.Entry` and `EntryPayload`. The same bytes are used on the wire and
 * on disk. Throws `CodecError` for an index or term above 2^53 - 1, and any error from
 * `writeMembershipChange`.
 */

const indexTag = 0x08;
const termTag = 0x10;
const payloadTag = 0x1a;
const noopTag = 0x0a;
const commandTag = 0x12;
const configTag = 0x1a;

/** Exact encoded size in bytes. */
export function entrySize(entry: Entry): number {
  return (
    uintFieldSize(entry.index) +
    uintFieldSize(entry.term) +
    delimitedSize(payloadSize(entry.payload))
  );
}

/** Appends one entry, which takes `entrySize(entry)` bytes. */
export function writeEntry(writer: Writer, entry: Entry): void {
  writer.ensure(entrySize(entry));
  writeEntryFields(writer, entry);
}

/** Like `writeEntry`, but the caller must have reserved the space. */
export function writeEntryFields(writer: Writer, entry: Entry): void {
  writer.uint64Field(indexTag, entry.index, "Entry.index");
  writer.uint64Field(termTag, entry.term, "Entry.term");
  writer.tagged(payloadTag, payloadSize(entry.payload));
  writePayloadFields(writer, entry.payload);
}

/** Encodes one entry into a new array. */
export function encodeEntry(entry: Entry): Uint8Array {
  const writer = new Writer(new Uint8Array(entrySize(entry)));
  writeEntryFields(writer, entry);
  return writer.finish();
}

/** Exact encoded size of a payload in bytes. */
export function payloadSize(payload: Payload): number {
  switch (payload.kind) {
    case "command":
      return delimitedSize(payload.command.length);
    case "noop":
      return noopSize;
    case "config":
      return delimitedSize(membershipChangeSize(payload.change));
    default:
      return assertNever(payload);
  }
}

const noopSize = 2;

/** Encodes one payload into a new array. */
export function encodePayload(payload: Payload): Uint8Array {
  const writer = new Writer(new Uint8Array(payloadSize(payload)));
  writePayloadFields(writer, payload);
  return writer.finish();
}

function writePayloadFields(writer: Writer, payload: Payload): void {
  switch (payload.kind) {
    case "command":
      writer.tagged(commandTag, payload.command.length);
      writer.raw(payload.command);
      return;
    case "noop":
      writer.byte(noopTag);
      writer.byte(0);
      return;
    case "config":
      writer.byte(configTag);
      writer.varint(membershipChangeSize(payload.change));
      writeMembershipChange(writer, payload.change);
      return;
    default:
      assertNever(payload);
  }
}
