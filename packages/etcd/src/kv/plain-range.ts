import { CodecError, Reader, type SelectiveRangeQuery } from "@d-engine/codec";
import { spanOf } from "./spans.js";

/** A range in the order of its keys, without bounds on their revisions. */
export interface PlainRange {
  readonly query: SelectiveRangeQuery;
  readonly serializable: boolean;
}

/**
 * Reads a `RangeRequest` of the kind that nearly all are, without the generated code, which takes longer than
 * the read itself. Its bytes are views of `request`. Anything else, odd or broken, is `undefined`.
 */
export function plainRangeOf(request: Uint8Array): PlainRange | undefined {
  try {
    return read(new Reader(request));
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

/** Each of the fields below once. */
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
