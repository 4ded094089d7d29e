import { assertNever } from "../../base/invariant.ts";
import { channelPayloadIn, encodeChannelPayload } from "./channel-query.ts";
import { flagSize, writeBytes, writeFlag, writeHeader } from "./fields.ts";
import type { KvQueryResult, LeaseStatus } from "./kv-command.ts";
import { rangeResultSize, writeRangeResult } from "./kv-range-result-encoder.ts";
import { delimitedSize, uintFieldSize, varintSize } from "./wire-type.ts";
import { checkUint64, Writer } from "./writer.ts";

/** Encodes a `d_engine.kv.v1.QueryResult`. Throws `CodecError` if a number is out of range. */
export function encodeKvQueryResult(result: KvQueryResult): Uint8Array {
  const payload = channelPayloadIn(result);
  if (payload !== undefined) return encodeChannelPayload(payload);
  const size = memberSize(result);
  const selected = result.kind === "range" && result.selected === true;
  const writer = new Writer(new Uint8Array(delimitedSize(size) + flagSize(selected)));
  writeHeader(writer, resultTags[result.kind], size);
  switch (result.kind) {
    case "range":
      writeRangeResult(writer, result);
      break;
    case "lease":
      writeLeaseStatus(writer, result);
      break;
    case "leases":
      writeIds(writer, result.ids);
      break;
    default:
      assertNever(result);
  }
  writeFlag(writer, 0x20, selected);
  return writer.finish();
}

const resultTags: Readonly<Record<KvQueryResult["kind"], number>> = {
  range: 0x0a,
  lease: 0x12,
  leases: 0x1a,
};

function memberSize(result: KvQueryResult): number {
  switch (result.kind) {
    case "range":
      return rangeResultSize(result);
    case "lease":
      return leaseStatusSize(result);
    case "leases":
      return result.ids.length === 0 ? 0 : delimitedSize(packedSize(result.ids));
    default:
      return assertNever(result);
  }
}

function leaseStatusSize({ id, ttlMs, remainingMs, keys }: LeaseStatus): number {
  let size = uintFieldSize(id) + uintFieldSize(ttlMs) + uintFieldSize(remainingMs);
  for (const key of keys) size += delimitedSize(key.length);
  return size;
}

function writeLeaseStatus(writer: Writer, lease: LeaseStatus): void {
  writer.uint64Field(0x08, lease.id, "LeaseStatus.id");
  writer.uint64Field(0x10, lease.ttlMs, "LeaseStatus.ttl_ms");
  writer.uint64Field(0x18, lease.remainingMs, "LeaseStatus.remaining_ms");
  for (const key of lease.keys) writeBytes(writer, 0x22, key);
}

function packedSize(ids: readonly number[]): number {
  let size = 0;
  for (const id of ids) size += varintSize(id);
  return size;
}

function writeIds(writer: Writer, ids: readonly number[]): void {
  if (ids.length === 0) return;
  writeHeader(writer, 0x0a, packedSize(ids));
  for (const id of ids) {
    checkUint64(id, "LeaseIds.ids");
    writer.varint(id);
  }
}
