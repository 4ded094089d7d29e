import type {
  KvPair,
  KvQueryResult,
  RangeResult,
  RangeSelection,
  SelectiveRangeQuery,
} from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import { type FieldChecks, isBoolean, isInteger, isOneOf } from "../arguments/checks.js";
import { declareOptions } from "../arguments/declare-call.js";
import { READ_CHECKS, type ReadOptions } from "../client-types.js";
import { type KeySelection, spanOf } from "../key-selection.js";
import type { KeyRecord } from "../watch-types.js";

/**
 * Which part of the selected keys a range read wants, and what of them.
 * @internal
 */
export interface RangeShape {
  /**
   * The largest number of keys to return. The answer says whether there are `more`.
   * @defaultValue as many as fit into an answer
   */
  readonly limit?: number;
  /**
   * The direction in which the keys are sorted.
   * @defaultValue "ascending"
   */
  readonly order?: "ascending" | "descending";
  /** Returns empty values, which saves time if you need only the keys. */
  readonly keysOnly?: boolean;
  /** Returns only `count`, without any keys. */
  readonly countOnly?: boolean;
}

/** Options of `range`. */
export interface RangeOptions extends RangeShape, ReadOptions {
  /**
   * Reads the store as it was at this revision. Rejects with `COMPACTED` if that is no longer kept.
   * @defaultValue the newest revision
   */
  readonly revision?: number;
  /**
   * What the result is sorted by, which also decides which keys `limit` leaves out. `pages`
   * supports only `key`.
   * @defaultValue "key"
   */
  readonly orderBy?: "key" | "version" | "createRevision" | "modRevision" | "value";
  /**
   * Only returns keys that were created at this revision or later. The other limits work the same
   * way.
   */
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
  /** Only returns keys that were last written at this revision or later. */
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
}

/** @internal */
export const SHAPE_CHECKS: FieldChecks<RangeShape> = {
  limit: isInteger,
  order: isOneOf("ascending", "descending"),
  keysOnly: isBoolean,
  countOnly: isBoolean,
};

/** @internal */
export const checkRange = declareOptions<RangeOptions>("range", {
  ...READ_CHECKS,
  ...SHAPE_CHECKS,
  revision: isInteger,
  orderBy: isOneOf("key", "version", "createRevision", "modRevision", "value"),
  minCreateRevision: isInteger,
  maxCreateRevision: isInteger,
  minModRevision: isInteger,
  maxModRevision: isInteger,
});

/** The result of a range read, all as of one revision. */
export interface KeyRange {
  readonly entries: readonly KeyRecord[];
  /** The number of selected keys, regardless of `limit` and of limits on revisions. */
  readonly count: number;
  /** Whether there are more keys than were returned. */
  readonly more: boolean;
  /** The revision of the result. */
  readonly revision: number;
}

/** @throws EngineError `INVALID_REQUEST` for a limit or revision that is none */
export function rangeQuery(
  selection: KeySelection,
  options: RangeOptions = {},
): SelectiveRangeQuery {
  const { limit, revision, order = "ascending", keysOnly = false, countOnly = false } = options;
  if (order !== "ascending" && order !== "descending") {
    throw new EngineError("INVALID_REQUEST", `order is ascending or descending, got ${order}`);
  }
  return {
    kind: "range",
    ...spanOf(selection),
    limit: atLeastOne(limit, "limit"),
    revision: atLeastOne(revision, "revision"),
    keysOnly,
    countOnly,
    descending: order === "descending",
    ...selectionOf(options),
  };
}

const orders: readonly unknown[] = ["key", "version", "createRevision", "modRevision", "value"];
const revisionBounds = [
  "minCreateRevision",
  "maxCreateRevision",
  "minModRevision",
  "maxModRevision",
] as const;

/** Nothing where nothing is asked for that older nodes do not know. */
function selectionOf(options: RangeOptions): { readonly selection?: RangeSelection } {
  const { orderBy = "key" } = options;
  if (!orders.includes(orderBy)) {
    const message = `orderBy is one of ${orders.join(", ")}, got ${orderBy}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const given = revisionBounds.filter((name) => options[name] !== undefined);
  if (orderBy === "key" && given.length === 0) return {};
  const bounds = given.map((name) => [name, notNegative(options[name], name)] as const);
  return { selection: { sortTarget: orderBy, ...Object.fromEntries(bounds) } };
}

function notNegative(given: unknown, name: string): number {
  if (Number.isSafeInteger(given) && Number(given) >= 0) return Number(given);
  throw new EngineError("INVALID_REQUEST", `${name} must be an integer, 0 or more, got ${given}`);
}

/** A number of its own sense, or 0 for none. */
function atLeastOne(given: number | undefined, name: string): number {
  if (given === undefined) return 0;
  if (Number.isSafeInteger(given) && given >= 1) return given;
  throw new EngineError("INVALID_REQUEST", `${name} must be an integer, 1 or more, got ${given}`);
}

/**
 * The answer to `query`.
 *
 * @throws EngineError `UNIMPLEMENTED` when a node of an older version has passed over what was asked for
 */
export function rangeAnswer(query: SelectiveRangeQuery, result: KvQueryResult): KeyRange {
  if (result.kind !== "range") {
    throw new EngineError("INVALID_RESPONSE", "the answer to a range read is of another kind");
  }
  if (query.selection === undefined || result.selected) return keyRangeOf(result);
  const message =
    "the node that answered does not support orderBy and bounds of revisions yet; upgrade it";
  throw new EngineError("UNIMPLEMENTED", message);
}

/** What was read, in bytes that belong to the caller. */
export function keyRangeOf({ entries, count, more, revision }: RangeResult): KeyRange {
  return { entries: entries.map(recordOf), count, more, revision };
}

function recordOf(pair: KvPair): KeyRecord {
  return { ...pair, key: new Uint8Array(pair.key), value: new Uint8Array(pair.value) };
}

/**
 * The question for what follows `page`, on the revision of that; `undefined` when nothing does.
 */
export function nextPage(
  query: SelectiveRangeQuery,
  page: KeyRange,
): SelectiveRangeQuery | undefined {
  const last = page.entries.at(-1);
  if (!page.more || last === undefined) return undefined;
  const { revision } = page;
  if (query.descending) return { ...query, rangeEnd: last.key, revision };
  const key = new Uint8Array(last.key.length + 1); // the next key there can be
  key.set(last.key);
  return { ...query, key, revision };
}
