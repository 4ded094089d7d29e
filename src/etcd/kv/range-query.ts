import { shortSpan } from "../../store/kv/prefix-range.ts";
import type {
  RangeSelection,
  SelectiveRangeQuery,
  SortTarget,
} from "../../wire/codec/kv-command.ts";
import { type RangeRequest, RangeRequest_SortOrder } from "../../wire/proto/etcd.ts";
import { refusal } from "../errors.ts";
import { bounded } from "../numbers.ts";
import { spanOf } from "./spans.ts";

/** Indexed by `SortTarget` enum value. */
const sortTargets: readonly SortTarget[] = [
  "key",
  "version",
  "createRevision",
  "modRevision",
  "value",
];

const sortOrders: readonly number[] = Object.values(RangeRequest_SortOrder);

/** @throws StatusError if the range is invalid */
export function checkRange({ key, sortOrder, sortTarget }: RangeRequest): void {
  if (key.length === 0) throw refusal("emptyKey");
  const isKnown = sortTargets[sortTarget] !== undefined && sortOrders.includes(sortOrder);
  if (!isKnown) throw refusal("badSort");
}

/** Converts an etcd range request to a native query. */
export function rangeQueryOf(request: RangeRequest): SelectiveRangeQuery {
  const selection = selectionOf(request);
  return {
    kind: "range",
    ...shortSpan(spanOf(request)),
    limit: bounded(request.limit),
    revision: bounded(request.revision),
    keysOnly: request.keysOnly,
    countOnly: request.countOnly,
    descending: request.sortOrder === RangeRequest_SortOrder.DESCEND,
    ...(selection === undefined ? {} : { selection }),
  };
}

export function sortTargetOf({ sortTarget }: Pick<RangeRequest, "sortTarget">): SortTarget {
  return sortTargets[sortTarget] ?? "key";
}

/** Returns the sort and filter options, if any. A revision bound of 0 means no bound. */
function selectionOf(request: RangeRequest): RangeSelection | undefined {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const bounds = { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision };
  const given = Object.entries(bounds).filter(([, bound]) => bound !== 0n);
  const sortTarget = sortTargetOf(request);
  if (sortTarget === "key" && given.length === 0) return undefined;
  const numbers = given.map(([name, bound]) => [name, bounded(bound)]);
  return { sortTarget, ...Object.fromEntries(numbers) };
}
