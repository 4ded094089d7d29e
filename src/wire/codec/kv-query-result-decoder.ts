import { assertNever } from "../../base/invariant.ts";
import { asChannelPayload, CHANNEL_TAG } from "./channel-query.ts";
import type { KvQueryResult } from "./kv-command.ts";
import {
  newRangeResult,
  type RangeResultDraft,
  readRangeResult,
} from "./kv-range-result-decoder.ts";
import { Reader } from "./reader.ts";
import { LENGTH_DELIMITED } from "./wire-type.ts";

/**
 * Decodes a `d_engine.kv.v1.QueryResult`. Keys and values are views of `bytes`. Throws `CodecError`
 * for malformed bytes or an unknown kind of result.
 */
export function decodeKvQueryResult(bytes: Uint8Array): KvQueryResult {
  const reader = new Reader(bytes);
  let result: ResultDraft | undefined;
  let payload: Uint8Array | undefined;
  let selected = false;
  while (reader.hasMore()) {
    const tag = reader.tag("QueryResult");
    if (tag === CHANNEL_TAG) {
      payload = reader.byteField("QueryResult.channel");
      result = undefined;
      continue;
    }
    if (tag === 0x20) {
      selected = reader.flag("QueryResult.selected");
      continue;
    }
    const kind = resultKinds[(tag >>> 3) - 1];
    if (kind === undefined || (tag & 7) !== LENGTH_DELIMITED) {
      reader.skipUnknown("QueryResult", tag, tag >>> 3 <= 5);
      continue;
    }
    if (result?.kind !== kind) result = newResult(kind);
    const outer = reader.enter("QueryResult.result");
    readMember(reader, result);
    reader.leave(outer);
  }
  if (result === undefined) {
    if (payload !== undefined) return asChannelPayload(payload);
    return reader.fail("QueryResult", "no result of a known type");
  }
  return result.kind === "range" && selected ? { ...result, selected } : result;
}

interface LeaseStatusDraft {
  readonly kind: "lease";
  id: number;
  ttlMs: number;
  remainingMs: number;
  readonly keys: Uint8Array[];
}

interface LeaseIdsDraft {
  readonly kind: "leases";
  readonly ids: number[];
}

type ResultDraft = RangeResultDraft | LeaseStatusDraft | LeaseIdsDraft;

/** Result kinds in the field order of `QueryResult.result`, starting at field 1. */
const resultKinds: readonly KvQueryResult["kind"][] = ["range", "lease", "leases"];

function newResult(kind: KvQueryResult["kind"]): ResultDraft {
  switch (kind) {
    case "range":
      return newRangeResult();
    case "lease":
      return { kind, id: 0, ttlMs: 0, remainingMs: 0, keys: [] };
    case "leases":
      return { kind, ids: [] };
    default:
      return assertNever(kind);
  }
}

function readMember(reader: Reader, result: ResultDraft): void {
  switch (result.kind) {
    case "range":
      readRangeResult(reader, result);
      return;
    case "lease":
      readLeaseStatus(reader, result);
      return;
    case "leases":
      readLeaseIds(reader, result.ids);
      return;
    default:
      assertNever(result);
  }
}

function readLeaseStatus(reader: Reader, lease: LeaseStatusDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("LeaseStatus");
    if (tag === 0x08) lease.id = reader.uint64("LeaseStatus.id");
    else if (tag === 0x10) lease.ttlMs = reader.uint64("LeaseStatus.ttl_ms");
    else if (tag === 0x18) lease.remainingMs = reader.uint64("LeaseStatus.remaining_ms");
    else if (tag === 0x22) lease.keys.push(reader.byteField("LeaseStatus.keys"));
    else reader.skipUnknown("LeaseStatus", tag, tag >>> 3 <= 4);
  }
}

/** Appends ids from both the packed encoding, which we write, and the unpacked one. */
function readLeaseIds(reader: Reader, ids: number[]): void {
  while (reader.hasMore()) {
    const tag = reader.tag("LeaseIds");
    if (tag === 0x08) {
      ids.push(reader.uint64("LeaseIds.ids"));
    } else if (tag === 0x0a) {
      const outer = reader.enter("LeaseIds.ids");
      while (reader.hasMore()) ids.push(reader.uint64("LeaseIds.ids"));
      reader.leave(outer);
    } else {
      reader.skipUnknown("LeaseIds", tag, tag >>> 3 === 1);
    }
  }
}
