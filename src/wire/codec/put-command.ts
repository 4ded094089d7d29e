import { aliasSize, readAlias, writeAlias } from "./alias.ts";
import { putBytesField, putHeader, putVarint } from "./direct-fields.ts";
import { type Draft, noBytes } from "./draft.ts";
import { bytesFieldSize, flagSize, writeBytesField, writeFlag, writeHeader } from "./fields.ts";
import type { Reader } from "./reader.ts";
import type { Slab } from "./slab.ts";
import { refuseUnknownField } from "./unknown-field.ts";
import { delimitedSize, uintFieldSize, varintSize } from "./wire-type.ts";
import { insertTag, kvCommandTag } from "./write-tags.ts";
import { checkUint64, Writer } from "./writer.ts";

/**
 * A put has two encodings, on the wire and in the log:
 * - `WriteCommand.insert`, from the upstream protocol, which every version reads. Used for a put
 *   that neither sets nor keeps a lease.
 * - `d_engine.kv.v1.Put`, in `WriteCommand.kv_command` and in transactions.
 *
 * Both decode to the same command. Only `encodePut` decides which one to write.
 */

/** Sets a key, clearing any previous lease or TTL. */
export interface PutCommand {
  readonly kind: "put";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** TTL in milliseconds, or 0 for no expiry. Cannot be combined with `lease`. */
  readonly ttlMs: number;
  /** The lease to attach the key to; 0 or omitted for none. Decoders always set this field. */
  readonly lease?: number;
  /**
   * Keeps the key's current lease or TTL, and fails if the key does not exist. Cannot be combined
   * with `lease` or `ttlMs`. Defaults to false.
   */
  readonly keepLease?: boolean;
  /**
   * Keeps the current value; `value` must be empty. Fails if the key is missing. Default: false.
   */
  readonly keepValue?: boolean;
  /** Identifies the lease by its etcd alias instead of `lease`. */
  readonly leaseAlias?: bigint;
  /** Expiry as a positive Unix time in milliseconds. Excludes a lease, a TTL and `keepLease`. */
  readonly expiresAtMs?: number;
}

/** The former name of a put with a lease. Encoders treat it as a put. */
export interface LeasePutCommand extends Omit<PutCommand, "kind" | "lease"> {
  readonly kind: "leasePut";
  readonly lease: number;
}

/** The fields shared by `PutCommand` and `LeasePutCommand`. */
type PutFields = Omit<PutCommand, "kind">;

/**
 * Encodes a put as a write command, copying the key and value. A `ttlMs` of 0 means no expiry.
 * Throws `CodecError` unless the numbers are integers from 0 to 2^53 - 1.
 */
export function encodePut(
  slab: Slab,
  key: Uint8Array,
  value: Uint8Array,
  ttlMs = 0,
  lease?: number,
  keepLease = false,
): Uint8Array {
  if (lease !== undefined || keepLease) {
    return encodeWithLease(slab, { key, value, ttlMs, lease: lease ?? 0, keepLease });
  }
  if (ttlMs !== 0) return encodeExpiring(slab, key, value, ttlMs);
  const size = bytesFieldSize(key) + bytesFieldSize(value);
  const target = slab.take(delimitedSize(size));
  let at = putHeader(target, insertTag, size);
  at = putBytesField(target, at, 0x0a, key);
  putBytesField(target, at, 0x12, value);
  return target;
}

export function encodePutCommand(slab: Slab, put: PutCommand): Uint8Array {
  const usesEtcdOptions = put.keepValue === true || put.leaseAlias !== undefined;
  if (usesEtcdOptions || put.expiresAtMs !== undefined) return encodeWithLease(slab, put);
  return encodePut(slab, put.key, put.value, put.ttlMs, put.lease || undefined, put.keepLease);
}

/** The two-byte tag of varint field 100. */
const ttlMsTag = 800;

/**
 * Writes both TTL fields. Seconds are rounded up, for readers that do not know the millisecond
 * field (rule: cluster-time).
 */
function encodeExpiring(slab: Slab, key: Uint8Array, value: Uint8Array, ttlMs: number): Uint8Array {
  checkUint64(ttlMs, "WriteCommand.Insert.ttl_ms");
  // Exact up to 2^53 - 1, where 1/1000 is still more than half an ulp of the quotient.
  const ttlSecs = Math.ceil(ttlMs / 1000);
  const size =
    bytesFieldSize(key) + bytesFieldSize(value) + uintFieldSize(ttlSecs) + 2 + varintSize(ttlMs);
  const target = slab.take(delimitedSize(size));
  let at = putHeader(target, insertTag, size);
  at = putBytesField(target, at, 0x0a, key);
  at = putBytesField(target, at, 0x12, value);
  target[at++] = 0x18;
  at = putVarint(target, at, ttlSecs);
  at = putVarint(target, at, ttlMsTag);
  putVarint(target, at, ttlMs);
  return target;
}

/** The field of `Command` that holds a put. */
export const commandPutTag = 0x12;

/** Encodes the put inside a `Command`, inside `WriteCommand.kv_command`. */
function encodeWithLease(slab: Slab, put: PutFields): Uint8Array {
  const size = putSize(put);
  const commandSize = delimitedSize(size);
  const writer = new Writer(slab.take(1 + delimitedSize(commandSize)));
  writer.varint(kvCommandTag);
  writer.varint(commandSize);
  writeHeader(writer, commandPutTag, size);
  writePut(writer, put);
  return writer.finish();
}

/** Encoded size of a `d_engine.kv.v1.Put`. */
export function putSize(put: PutFields): number {
  return (
    bytesFieldSize(put.key) +
    bytesFieldSize(put.value) +
    uintFieldSize(put.lease ?? 0) +
    uintFieldSize(put.ttlMs) +
    flagSize(put.keepLease === true) +
    flagSize(put.keepValue === true) +
    aliasSize(put.leaseAlias) +
    uintFieldSize(put.expiresAtMs ?? 0)
  );
}

export function writePut(writer: Writer, put: PutFields): void {
  writeBytesField(writer, 0x0a, put.key);
  writeBytesField(writer, 0x12, put.value);
  writer.uint64Field(0x18, put.lease ?? 0, "Put.lease");
  writer.uint64Field(0x20, put.ttlMs, "Put.ttl_ms");
  writeFlag(writer, 0x28, put.keepLease === true);
  writeFlag(writer, 0x30, put.keepValue === true);
  writeAlias(writer, 0x39, put.leaseAlias);
  writer.uint64Field(0x40, put.expiresAtMs ?? 0, "Put.expires_at_ms");
}

export function newPut(): Draft<PutCommand> {
  return { kind: "put", key: noBytes, value: noBytes, ttlMs: 0, lease: 0 };
}

/** Rejects unknown fields, like all `d_engine.kv.v1` commands. */
export function readPut(reader: Reader, put: Draft<PutCommand>): void {
  while (reader.hasMore()) {
    const tag = reader.tag("Put");
    if (tag === 0x0a) put.key = reader.byteField("Put.key");
    else if (tag === 0x12) put.value = reader.byteField("Put.value");
    else if (tag === 0x18) put.lease = reader.uint64("Put.lease");
    else if (tag === 0x20) put.ttlMs = reader.uint64("Put.ttl_ms");
    else if (tag === 0x28) readKept(reader, put, "keepLease");
    else if (tag === 0x30) readKept(reader, put, "keepValue");
    else if (tag === 0x39) readAlias(reader, put, "leaseAlias");
    else if (tag === 0x40) readExpiry(reader, put);
    else refuseUnknownField(reader, "Put", tag, tag >>> 3 <= 8);
  }
}

function readExpiry(reader: Reader, put: Draft<PutCommand>): void {
  const expiresAtMs = reader.uint64("Put.expires_at_ms");
  if (expiresAtMs === 0) delete put.expiresAtMs;
  else put.expiresAtMs = expiresAtMs;
}

/** Treats an explicit `false`, which no encoder writes, as an omitted field. */
function readKept(reader: Reader, put: Draft<PutCommand>, what: "keepLease" | "keepValue"): void {
  if (reader.flag(`Put.${what}`)) put[what] = true;
  else delete put[what];
}

/** A partially decoded `WriteCommand.Insert`. */
export class InsertDraft {
  key: Uint8Array = noBytes;
  value: Uint8Array = noBytes;
  ttlSecs = 0;
  ttlMs = 0;
}

/** Skips unknown fields, like all messages of the upstream protocol. */
export function readInsert(reader: Reader, insert: InsertDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("WriteCommand.Insert");
    if (tag === 0x0a) insert.key = reader.byteField("WriteCommand.Insert.key");
    else if (tag === 0x12) insert.value = reader.byteField("WriteCommand.Insert.value");
    else if (tag === 0x18) insert.ttlSecs = reader.uint64("WriteCommand.Insert.ttl_secs");
    else if (tag === ttlMsTag) insert.ttlMs = reader.uint64("WriteCommand.Insert.ttl_ms");
    else reader.skipUnknown("WriteCommand.Insert", tag, tag >>> 3 <= 3 || tag >>> 3 === 100);
  }
}

/** A nonzero `ttl_ms` takes precedence over `ttl_secs`. */
export function finishInsert(reader: Reader, insert: InsertDraft): PutCommand {
  const ttlMs = insert.ttlMs === 0 ? insert.ttlSecs * 1000 : insert.ttlMs;
  if (ttlMs > Number.MAX_SAFE_INTEGER) {
    reader.fail("WriteCommand.Insert.ttl_secs", "exceeds 2^53 - 1 milliseconds");
  }
  return { kind: "put", key: insert.key, value: insert.value, ttlMs, lease: 0 };
}
