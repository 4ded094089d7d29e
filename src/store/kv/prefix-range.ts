import { keyToString } from "../../wire/codec/key-string.ts";
import type { KeySpan } from "../../wire/codec/kv-command.ts";
import { KV_LIMIT_BOUNDS } from "./limits.ts";

/**
 * A range of keys, given as strings with one character (U+0000 to U+00FF) per byte, so that string
 * comparison matches byte order.
 */
export interface KeyRange {
  /** Inclusive lower bound. */
  readonly from: string;
  /** Exclusive upper bound. It need not be a valid key. */
  readonly to: string;
}

/**
 * Returns the range of keys with `prefix`, starting after the key `after` if given (the next page
 * of a scan). Empty if `after` is past the prefix.
 *
 * The upper bound is the prefix plus a character above every byte. This avoids special cases for
 * the empty prefix and for prefixes that end in 0xff.
 */
export function prefixRange(prefix: string, after?: string): KeyRange {
  const to = prefix + aboveEveryByte;
  if (after === undefined || after < prefix) return { from: prefix, to };
  return { from: after + lowestByte, to };
}

/** Converts a span to a range. An empty end means no upper bound. */
export function spanRange({ key, rangeEnd }: KeySpan): KeyRange {
  const from = keyToString(key);
  if (rangeEnd === undefined) return { from, to: from + lowestByte };
  return { from, to: rangeEnd.length === 0 ? aboveEveryByte : keyToString(rangeEnd) };
}

/**
 * Truncates a range bound to one byte more than the longest key that any node accepts. The
 * truncated bound selects the same keys, but avoids converting megabytes to a string for every
 * check and lookup.
 */
export function shortBound(bound: Uint8Array): Uint8Array {
  return bound.length <= boundBytesMax ? bound : bound.subarray(0, boundBytesMax);
}

/** Applies `shortBound` to both ends of a span. */
export function shortSpan<Span extends KeySpan>(span: Span): Span {
  const { key, rangeEnd } = span;
  if (key.length <= boundBytesMax && (rangeEnd?.length ?? 0) <= boundBytesMax) return span;
  return { ...span, key: shortBound(key), rangeEnd: rangeEnd && shortBound(rangeEnd) };
}

const boundBytesMax = KV_LIMIT_BOUNDS.keyBytesMax[1] + 1;

/** The prefix of all keys that locks, jobs and other recipes write. */
export const RECIPES_ROOT = "_coordination/";

export const aboveEveryByte = "\u0100";
export const lowestByte = "\u0000";

/** Compares key strings in byte order. `localeCompare` would vary between machines. */
export function compareKeys(a: string, b: string): number {
  // Testing for equality is much faster than a second ordering of keys with a long common prefix.
  return a < b ? -1 : a === b ? 0 : 1;
}

/** Returns the index of the first of the sorted `keys` that is at or after `key`. */
export function lowerBound(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function isSingleKey({ from, to }: KeyRange): boolean {
  return to.length === from.length + 1 && to === from + lowestByte;
}
