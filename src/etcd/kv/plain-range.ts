import { CodecError } from "../../wire/codec/codec-error.ts";
import type { SelectiveRangeQuery } from "../../wire/codec/kv-command.ts";
import { Reader } from "../../wire/codec/reader.ts";
import { spanOf } from "./spans.ts";

/** A range in key order with no revision filters. */
export interface PlainRange {
  readonly query: SelectiveRangeQuery;
  readonly serializable: boolean;
}

/**
 * Fast path for decoding the common form of `RangeRequest`; the generated code takes longer than
 * the read itself. The result holds views into `request`. Returns `undefined` for any unusual or
 * malformed request.
 */
export function plainRangeOf(request: Uint8Array): PlainRange | undefined {
  try {
    return read(new Reader(request));
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

/** Enough for each of the fields below to appear once. */
const fieldsMax = 7;

function read(reader: Reader): PlainRange | undefined {
  reader.limitFields(fieldsMax);
  const span = { key: noBytes, rangeEnd: noBytes };
  let [limit, revision, serializable, keysOnly, countOnly] = [0, 0, false, false, false];
  while (reader.hasMore()) {
    const tag = reader.tag("RangeRequest");
    if (tag === 0x0a) span.key = reader.byteField("RangeRequest.key");
    else if (tag === 0x12) span.rangeEnd = reader.byteField("RangeRequest.range_end");
    else if (tag === 0x18) limit = reader.uint64("RangeRequest.limit");
    else if (tag === 0x20) revision = reader.uint64("RangeRequest.revision");
    else if (tag === 0x38) serializable = reader.flag("RangeRequest.serializable");
    else if (tag === 0x40) keysOnly = reader.flag("RangeRequest.keys_only");
    else if (tag === 0x48) countOnly = reader.flag("RangeRequest.count_only");
    else return undefined;
  }
  if (span.key.length === 0) return undefined;
  const { key, rangeEnd } = spanOf(span);
  const query = {
    kind: "range",
    key,
    rangeEnd,
    limit,
    revision,
    keysOnly,
    countOnly,
    descending: false,
  } as const;
  return { query, serializable };
}

const noBytes: Uint8Array = new Uint8Array(0);
