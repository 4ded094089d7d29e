import { assertNever } from "../../base/invariant.ts";
import { asChannelPayload, CHANNEL_TAG } from "./channel-query.ts";
import type { Draft } from "./draft.ts";
import type { KvQuery, LeaseListQuery, LeaseTimeToLiveQuery, RangeQuery } from "./kv-command.ts";
import { newRange, readRange } from "./kv-range.ts";
import { newSelection, readSelection, type SelectionDraft, selectionOf } from "./kv-selection.ts";
import { Reader } from "./reader.ts";
import { skipUnknownField } from "./unknown-field.ts";
import { LENGTH_DELIMITED } from "./wire-type.ts";

/**
 * Decodes a `d_engine.kv.v1.Query`. Keys are views of `bytes`. Throws `CodecError` for malformed
 * bytes, an unknown kind of query, or an excessive number of fields.
 */
export function decodeKvQuery(bytes: Uint8Array): KvQuery {
  const reader = new Reader(bytes);
  reader.limitFields(fieldsMax);
  let query: QueryDraft | undefined;
  let payload: Uint8Array | undefined;
  let selected: SelectionDraft | undefined;
  while (reader.hasMore()) {
    const tag = reader.tag("Query");
    if (tag === CHANNEL_TAG) {
      payload = reader.byteField("Query.channel");
      query = undefined;
      continue;
    }
    if (tag === 0x22) {
      selected ??= newSelection();
      const outer = reader.enter("Query.selection");
      readSelection(reader, selected);
      reader.leave(outer);
      continue;
    }
    const kind = queryKinds[(tag >>> 3) - 1];
    if (kind === undefined || (tag & 7) !== LENGTH_DELIMITED) {
      reader.skipUnknown("Query", tag, tag >>> 3 <= 5);
      continue;
    }
    if (query?.kind !== kind) query = newQuery(kind);
    const outer = reader.enter("Query.query");
    readMember(reader, query);
    reader.leave(outer);
  }
  if (query === undefined && payload !== undefined) return asChannelPayload(payload);
  if (query === undefined) return reader.fail("Query", "no query of a known type");
  const selection = selectionOf(selected);
  return query.kind === "range" && selection !== undefined ? { ...query, selection } : query;
}

/** The largest valid query has 14 fields. */
const fieldsMax = 64;

type QueryDraft = Draft<RangeQuery> | Draft<LeaseTimeToLiveQuery> | LeaseListQuery;

/** Query kinds in the field order of `Query.query`, starting at field 1. */
const queryKinds: readonly KvQuery["kind"][] = ["range", "leaseTimeToLive", "leaseList"];

function newQuery(kind: KvQuery["kind"]): QueryDraft {
  switch (kind) {
    case "range":
      return newRange();
    case "leaseTimeToLive":
      return { kind, id: 0, keys: false };
    case "leaseList":
      return { kind };
    default:
      return assertNever(kind);
  }
}

function readMember(reader: Reader, query: QueryDraft): void {
  switch (query.kind) {
    case "range":
      readRange(reader, query, skipUnknownField);
      return;
    case "leaseTimeToLive":
      readLeaseTimeToLive(reader, query);
      return;
    case "leaseList":
      while (reader.hasMore()) reader.skipUnknown("LeaseList", reader.tag("LeaseList"), false);
      return;
    default:
      assertNever(query);
  }
}

function readLeaseTimeToLive(reader: Reader, query: Draft<LeaseTimeToLiveQuery>): void {
  while (reader.hasMore()) {
    const tag = reader.tag("LeaseTimeToLive");
    if (tag === 0x08) query.id = reader.uint64("LeaseTimeToLive.id");
    else if (tag === 0x10) query.keys = reader.flag("LeaseTimeToLive.keys");
    else reader.skipUnknown("LeaseTimeToLive", tag, tag >>> 3 <= 2);
  }
}
