import { CodecError } from "./codec-error.ts";
import { identitySize, writeIdentity } from "./identity.ts";
import type { Identity, KvCommand, SessionMark } from "./kv-command.ts";
import { kvCommandSize, writeKvCommand } from "./kv-command-encoder.ts";
import type { LeasePutCommand } from "./put-command.ts";
import { Reader } from "./reader.ts";
import { putSessionMark } from "./session-mark.ts";
import type { Slab } from "./slab.ts";
import { delimitedSize } from "./wire-type.ts";
import { identityTag, kvCommandTag, sessionTag, stampTag } from "./write-tags.ts";
import { checkUint64, Writer } from "./writer.ts";

/**
 * `WriteCommand` fields 100 and above. They follow the operation, so they can be appended to an
 * encoded command without re-encoding it. The order is operation, session, identity, and finally
 * the leader's timestamp.
 */

/** Encodes a kv command as field 101 of a `WriteCommand`. */
export function encodeKvWrite(
  slab: Pick<Slab, "take">,
  command: KvCommand | LeasePutCommand,
  mark?: SessionMark,
): Uint8Array {
  const size = kvCommandSize(command);
  const writer = new Writer(slab.take(longTagSize(size)));
  writer.varint(kvCommandTag);
  writer.varint(size);
  writeKvCommand(writer, command);
  return mark === undefined ? writer.finish() : withSession(slab, writer.finish(), mark);
}

/**
 * Copies an encoded command and appends its session mark. The command must have no metadata yet.
 */
export function withSession(
  slab: Pick<Slab, "take">,
  command: Uint8Array,
  mark: SessionMark,
): Uint8Array {
  const markBytes = putSessionMark(markScratch, mark);
  const marked = slab.take(command.length + 3 + markBytes);
  marked.set(command);
  let at = command.length;
  marked[at++] = (sessionTag & 0x7f) | 0x80;
  marked[at++] = sessionTag >>> 7;
  marked[at++] = markBytes;
  for (let i = 0; i < markBytes; i++) marked[at + i] = markScratch[i]!;
  return marked;
}

/** Holds three tags and three varints below 2^53. */
const markScratch = new Uint8Array(27);

/** Copies an encoded command, which must have no identity or timestamp, and adds `identity`. */
export function withIdentity(slab: Slab, command: Uint8Array, identity: Identity): Uint8Array {
  const size = identitySize(identity);
  const writer = new Writer(slab.take(command.length + longTagSize(size)));
  writer.raw(command);
  writer.varint(identityTag);
  writer.varint(size);
  writeIdentity(writer, identity);
  return writer.finish();
}

/**
 * Copies an encoded command that has no timestamp and appends the leader's. Throws `CodecError`
 * unless `stampMs` is an integer from 0 to 2^53 - 1. 0 is a valid timestamp.
 */
export function appendStamp(slab: Slab, command: Uint8Array, stampMs: number): Uint8Array {
  checkUint64(stampMs, "WriteCommand.stamp_ms");
  const stamped = slab.take(command.length + stampBytes);
  stamped.set(command);
  let at = command.length;
  stamped[at++] = (stampTag & 0x7f) | 0x80;
  stamped[at++] = stampTag >>> 7;
  putLittleEndian32(stamped, at, stampMs % 2 ** 32);
  putLittleEndian32(stamped, at + 4, Math.floor(stampMs / 2 ** 32));
  return stamped;
}

/**
 * Returns the timestamp at the end of an encoded command, or `undefined` if there is none or the
 * command is malformed. Almost all unstamped commands cost just two comparisons. The end of a value
 * can look like a timestamp, so a match is confirmed by skipping the preceding fields to check that
 * it starts on a field boundary.
 */
export function stampOf(command: Uint8Array): number | undefined {
  const from = command.length - stampBytes;
  if (from < 0 || command[from] !== 0xa1 || command[from + 1] !== 0x06) return undefined;
  const reader = new Reader(command);
  try {
    while (reader.position < from)
      reader.skipUnknown("WriteCommand", reader.tag("WriteCommand"), false);
    if (reader.position !== from) return undefined;
    reader.tag("WriteCommand");
    return reader.fixed64("WriteCommand.stamp_ms");
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

const stampBytes = 10;

function longTagSize(length: number): number {
  return 1 + delimitedSize(length);
}

function putLittleEndian32(target: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < 4; i++) target[at + i] = value >>> (8 * i);
}
