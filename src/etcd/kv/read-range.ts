import type { DeferringQuery } from "../../store/kv/query/read-range.ts";
import type { KvPair, RangeResult, SelectiveRangeQuery } from "../../wire/codec/kv-command.ts";
import { type RangeRequest, RangeRequest_SortOrder } from "../../wire/proto/etcd.ts";
import { rangeQueryOf, sortTargetOf } from "./range-query.ts";

/** The result of a range read, regardless of how the keys were read. */
export type RangeFound = Pick<RangeResult, "entries" | "count" | "more">;

export interface RangeReading {
  readonly query: SelectiveRangeQuery & DeferringQuery;
  /** Converts the query's result to the response, if they differ. */
  answer?(found: RangeFound): RangeFound;
}

/**
 * Plans the query for a request. Given a sort target but no sort order, etcd sorts in ascending
 * order, but it sorts only the keys it has read. With a limit, those are the first `limit + 1` keys
 * in key order.
 */
export function readingOf(request: RangeRequest): RangeReading {
  const query = rangeQueryOf(request);
  const { selection, keysOnly, limit } = query;
  const target = sortTargetOf(request);
  const isBounded = Object.keys(selection ?? {}).length > 1;
  const isOfFirst =
    request.sortOrder === RangeRequest_SortOrder.NONE &&
    target !== "key" &&
    limit > 0 &&
    !isBounded;
  if (!isOfFirst) return { query };
  const { selection: _, ...plain } = query;
  return {
    query: {
      ...plain,
      limit: limit + 1,
      keysOnly: keysOnly && target !== "value",
      ...(target === "value" && { defersValues: false }),
    },
    answer: ({ entries, count }) => {
      const sorted = [...entries].sort((a, b) =>
        target === "value" ? Buffer.compare(a.value, b.value) : a[target] - b[target],
      );
      const shown = sorted.slice(0, limit).map((pair) => (keysOnly ? withoutValue(pair) : pair));
      return { entries: shown, count, more: entries.length > limit };
    },
  };
}

/** Leaves large values on disk until the response is sent, unless `answer` must sort by them. */
export function deferringValues(query: SelectiveRangeQuery): RangeReading["query"] {
  return { defersValues: true, ...query };
}

function withoutValue(pair: KvPair): KvPair {
  return { ...pair, value: noBytes };
}

const noBytes = new Uint8Array(0);
