import { EngineError } from "../../base/errors.ts";
import type { KeySpan } from "../../wire/codec/kv-command.ts";
import { briefCopy } from "./argument-bytes.ts";
import { checkOf, isAnything } from "./arguments/checks.ts";
import { declareOptions } from "./arguments/declare-call.ts";
import { shownArgument } from "./arguments/shown-argument.ts";
import type { Bytes } from "./client-types.ts";
import { toBytes } from "./to-bytes.ts";

/**
 * Selects a single key, all keys with a prefix, or all keys from `start` (inclusive) to `end`
 * (exclusive) in byte order. An empty prefix selects all keys. Omit `end` for no upper bound.
 */
export type KeySelection =
  Bytes | { readonly prefix: Bytes } | { readonly start: Bytes; readonly end?: Bytes | undefined };

/** Checks only the type of a key selection. `spanOf` validates its contents. */
export const isKeys = checkOf("a key, { prefix } or { start, end }", (value) => {
  return typeof value === "string" || (typeof value === "object" && value !== null);
});

const checkPrefixed = declareOptions("a selection of keys", { prefix: isAnything });
/** A misspelled `end` would select all keys after `start`. */
const checkBounded = declareOptions<{ start: unknown; end?: unknown }>("a selection of keys", {
  start: isAnything,
  end: isAnything,
});

/**
 * Converts a selection to a half-open key range, copying the bytes.
 *
 * @throws EngineError `INVALID_REQUEST` if the selection is malformed or `end` is not greater than
 *   `start`
 * @internal
 */
export function spanOf(selection: KeySelection): KeySpan {
  return spanWith(selection, ownCopy);
}

/** Like `spanOf`, for a span that is needed only until its call ends. */
export function briefSpanOf(selection: KeySelection): KeySpan {
  return spanWith(selection, briefCopy);
}

function spanWith(selection: KeySelection, copyOf: typeof ownCopy): KeySpan {
  if (typeof selection === "string" || selection instanceof Uint8Array) {
    return { key: copyOf(selection, "key"), rangeEnd: undefined };
  }
  if (typeof selection !== "object" || selection === null) throw invalidSelection(selection);
  if ("prefix" in selection) {
    checkPrefixed(selection);
    const prefix = copyOf(selection.prefix, "prefix");
    if (prefix.length === 0) return { key: Uint8Array.of(0), rangeEnd: new Uint8Array(0) };
    return { key: prefix, rangeEnd: toEndOfPrefix(copyOf(prefix, "prefix")) };
  }
  if (!("start" in selection)) throw invalidSelection(selection);
  checkBounded(selection);
  const given = copyOf(selection.start, "start");
  // Keys are never empty, so an empty start is equivalent to the smallest possible key.
  const key = given.length === 0 ? Uint8Array.of(0) : given;
  if (selection.end === undefined) return { key, rangeEnd: new Uint8Array(0) };
  const rangeEnd = copyOf(selection.end, "end");
  if (Buffer.compare(key, rangeEnd) < 0) return { key, rangeEnd };
  throw new EngineError("INVALID_REQUEST", "the end of a range must be greater than its start");
}

/** Returns the first key after all keys with `prefix`, or an empty array if there is none. */
export function afterPrefix(prefix: Uint8Array): Uint8Array {
  return toEndOfPrefix(new Uint8Array(prefix));
}

/** Like `afterPrefix`, but overwrites `bytes`. */
function toEndOfPrefix(bytes: Uint8Array): Uint8Array {
  let length = bytes.length;
  while (length > 0 && bytes[length - 1] === 0xff) length -= 1;
  if (length > 0) bytes[length - 1] = (bytes[length - 1] ?? 0) + 1;
  return length === bytes.length ? bytes : bytes.slice(0, length);
}

function ownCopy(bytes: Bytes, what: string): Uint8Array {
  return new Uint8Array(toBytes(bytes, what));
}

function invalidSelection(given: unknown): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `key selection must be a key, { prefix } or { start, end }, got ${shownArgument(given)}`,
  );
}
