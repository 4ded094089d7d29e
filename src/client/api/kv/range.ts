import { EngineError } from "../../../base/errors.ts";
import type {
  KvPair,
  KvQueryResult,
  RangeQuery,
  RangeResult,
  RangeSelection,
  SelectiveRangeQuery,
} from "../../../wire/codec/kv-command.ts";
import { type FieldChecks, isBoolean, isInteger, isOneOf } from "../arguments/checks.ts";
import { declareOptions } from "../arguments/declare-call.ts";
import { READ_CHECKS, type ReadOptions } from "../client-types.ts";
import { briefSpanOf, type KeySelection } from "../key-selection.ts";
import type { KeyRecord } from "../watch-types.ts";

/** Options that control which keys and fields a range read returns. @internal */
export interface RangeShape {
  /**
   * The maximum number of keys to return. `more` in the result says whether any were left out.
   * @defaultValue as many as fit in one response
   */
  readonly limit?: number;
  /**
   * The sort direction.
   * @defaultValue "ascending"
   */
  readonly order?: "ascending" | "descending";
  /** Returns empty values, which saves time if you need only the keys. */
  readonly keysOnly?: boolean;
  /** Returns only `count`, without any keys. */
  readonly countOnly?: boolean;
}

/** Options for `range`. */
export interface RangeOptions extends RangeShape, ReadOptions {
  /**
   * Reads the store at this revision. Rejects with `COMPACTED` if the revision has been compacted.
   * @defaultValue the latest revision
   */
  readonly revision?: number;
  /**
   * The field to sort by. Sorting happens before `limit` is applied. `pages` supports only `key`.
   * @defaultValue "key"
   */
  readonly orderBy?: "key" | "version" | "createRevision" | "modRevision" | "value";
  /** Returns only keys created at or after this revision. All revision filters are inclusive. */
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
  /** Returns only keys last modified at or after this revision. */
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
}

/** Options for `pages`. */
export interface PagesOptions extends RangeOptions {
  /**
   * Whether all pages are read at the revision of the first. Pass `false` for a long loop, or one that
   * rewrites what it reads. Each page then shows the latest state after the last key of the page before.
   * No key appears twice, and a key that exists throughout appears once. A key that is added meanwhile
   * appears only if the loop has yet to reach it. `false` cannot be combined with `revision`.
   * @defaultValue true
   */
  readonly sameRevision?: boolean;
}

/** @internal */
export const SHAPE_CHECKS: FieldChecks<RangeShape> = {
  limit: isInteger,
  order: isOneOf("ascending", "descending"),
  keysOnly: isBoolean,
  countOnly: isBoolean,
};

const rangeChecks: FieldChecks<RangeOptions> = {
  ...READ_CHECKS,
  ...SHAPE_CHECKS,
  revision: isInteger,
  orderBy: isOneOf("key", "version", "createRevision", "modRevision", "value"),
  minCreateRevision: isInteger,
  maxCreateRevision: isInteger,
  minModRevision: isInteger,
  maxModRevision: isInteger,
};

/** @internal */
export const checkRange = declareOptions<RangeOptions>("range", rangeChecks);
/** @internal */
export const checkPages = declareOptions<PagesOptions>("pages", {
  ...rangeChecks,
  sameRevision: isBoolean,
});

/** The result of a range read, at a single revision. */
export interface KeyRange {
  readonly entries: readonly KeyRecord[];
  /** The number of keys in the range, ignoring `limit` and revision filters. */
  readonly count: number;
  /** Whether there are more keys than were returned. */
  readonly more: boolean;
  /** The revision at which the range was read. */
  readonly revision: number;
}

/** @throws EngineError `INVALID_REQUEST` if the limit or revision is invalid */
export function rangeQuery(
  selection: KeySelection,
  options: RangeOptions = {},
): SelectiveRangeQuery {
  const query = shapedRange(selection, options, options.revision);
  const filter = selectionOf(options);
  return filter === undefined ? query : Object.assign(query, { selection: filter });
}

/** Like `rangeQuery`, without the options that only a read outside a transaction has. */
export function shapedRange(
  selection: KeySelection,
  shape: RangeShape,
  revision?: number,
): RangeQuery {
  const { limit, order = "ascending", keysOnly = false, countOnly = false } = shape;
  if (order !== "ascending" && order !== "descending") {
    throw new EngineError("INVALID_REQUEST", `order must be ascending or descending, got ${order}`);
  }
  const { key, rangeEnd } = briefSpanOf(selection);
  return {
    kind: "range",
    key,
    rangeEnd,
    limit: atLeastOne(limit, "limit"),
    revision: atLeastOne(revision, "revision"),
    keysOnly,
    countOnly,
    descending: order === "descending",
  };
}

const orders: readonly unknown[] = ["key", "version", "createRevision", "modRevision", "value"];
const revisionBounds = [
  "minCreateRevision",
  "maxCreateRevision",
  "minModRevision",
  "maxModRevision",
] as const;

/** Returns `undefined` unless the options need a selection. */
function selectionOf(options: RangeOptions): RangeSelection | undefined {
  const { orderBy = "key" } = options;
  if (!orders.includes(orderBy)) {
    const message = `orderBy must be one of ${orders.join(", ")}, got ${orderBy}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  let selection: { -readonly [Field in keyof RangeSelection]: RangeSelection[Field] } | undefined;
  if (orderBy !== "key") selection = { sortTarget: orderBy };
  for (const name of revisionBounds) {
    if (options[name] === undefined) continue;
    selection ??= { sortTarget: orderBy };
    selection[name] = notNegative(options[name], name);
  }
  return selection;
}

function notNegative(given: unknown, name: string): number {
  if (Number.isSafeInteger(given) && Number(given) >= 0) return Number(given);
  throw new EngineError("INVALID_REQUEST", `${name} must be an integer, 0 or more, got ${given}`);
}

/** Validates a positive integer. Returns 0 if it is omitted. */
function atLeastOne(given: number | undefined, name: string): number {
  if (given === undefined) return 0;
  if (Number.isSafeInteger(given) && given >= 1) return given;
  throw new EngineError("INVALID_REQUEST", `${name} must be a positive integer, got ${given}`);
}

/**
 * Converts the response to `query` into a `KeyRange`.
 *
 * @throws EngineError `UNIMPLEMENTED` if an older node ignored the sort order or revision filters
 */
export function toRangeResult(query: SelectiveRangeQuery, result: KvQueryResult): KeyRange {
  if (result.kind !== "range") {
    throw new EngineError("INVALID_RESPONSE", "unexpected response type for a range request");
  }
  if (query.selection === undefined || result.selected) return keyRangeOf(result);
  const message = "the responding node does not support orderBy or revision filters; upgrade it";
  throw new EngineError("UNIMPLEMENTED", message);
}

/** Copies a range result, so that the caller owns its bytes. */
export function keyRangeOf({ entries, count, more, revision }: RangeResult): KeyRange {
  return { entries: entries.map(recordOf), count, more, revision };
}

function recordOf({ key, value, createRevision, modRevision, version, lease }: KvPair): KeyRecord {
  return {
    key: new Uint8Array(key),
    value: new Uint8Array(value),
    createRevision,
    modRevision,
    version,
    lease,
  };
}

/** Returns the query for the next page, or `undefined` after the last. Revision 0 is the latest. */
export function nextPage(
  query: SelectiveRangeQuery,
  page: KeyRange,
  revision = page.revision,
): SelectiveRangeQuery | undefined {
  const last = page.entries.at(-1);
  if (!page.more || last === undefined) return undefined;
  if (query.descending) return { ...query, rangeEnd: last.key, revision };
  const key = new Uint8Array(last.key.length + 1); // the smallest key after `last.key`
  key.set(last.key);
  return { ...query, key, revision };
}
