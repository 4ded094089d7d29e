import { EngineError } from "../../../base/errors.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { KeySpan } from "../../../wire/codec/kv-command.ts";

/** The keys of a watch, as strings with one character per byte so that they sort like the bytes. */
export type WatchSpan =
  | { readonly kind: "key"; readonly key: string }
  /** The range `[from, to)`. */
  | { readonly kind: "range"; readonly from: string; readonly to: string };

/** Throws `INVALID_REQUEST` for an empty key or range, or for a key longer than `keyBytesMax`. */
export function watchSpanOf({ key, rangeEnd }: KeySpan, keyBytesMax: number): WatchSpan {
  for (const bytes of [key, rangeEnd ?? key]) {
    if (bytes.length <= keyBytesMax) continue;
    const message = `a watched key can have at most ${keyBytesMax} bytes (keyBytesMax), got ${bytes.length}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const from = keyToString(key);
  if (rangeEnd === undefined) {
    if (from !== "") return { kind: "key", key: from };
    const advice = "to watch all keys, use an empty prefix or an empty range end";
    throw new EngineError("INVALID_REQUEST", `a watched key must have at least 1 byte; ${advice}`);
  }
  const to = rangeEnd.length === 0 ? aboveEveryKey : keyToString(rangeEnd);
  if (from < to) return { kind: "range", from, to };
  throw new EngineError(
    "INVALID_REQUEST",
    "the end of a watched range must be greater than its start",
  );
}

/** Returns the span of all keys that start with `prefix`. */
export function prefixSpan(prefix: Uint8Array): KeySpan {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  // A prefix that is empty or all 0xff bytes has no upper bound.
  if (length === 0) return { key: prefix, rangeEnd: new Uint8Array(0) };
  // Copy explicitly, because `slice` on a `Buffer` returns a view.
  const rangeEnd = new Uint8Array(prefix.subarray(0, length));
  rangeEnd[length - 1] = (rangeEnd[length - 1] ?? 0) + 1;
  return { key: prefix, rangeEnd };
}

/** Sorts after every key, because no byte has this value. */
const aboveEveryKey = "\u0100";
