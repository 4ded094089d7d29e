import { spanOf } from "@d-engine/client/internal";
import type { KeySpan } from "@d-engine/codec";
import type { KeyAnswer, KeysAnswer } from "../api-types.js";
import type { Fields } from "../http/read-json.js";
import { type CallContext, queryLocal } from "./call.js";
import { entryOf } from "./entries.js";
import { base64, bytesOf, integerOf } from "./fields.js";
import { leaseEntry } from "./leases.js";

const pageKeysMax = 200;
const pageKeysDefault = 50;
/** Byte limit for the values in one page of keys. May be exceeded by one large value. */
const pageBytes = 4 * 1024 * 1024;
/** Longer values are truncated to this size. */
const valueBytesShown = 256 * 1024;

/** Returns one page of the keys with `prefix`, starting after the key `after`. */
export async function listKeys(fields: Fields, context: CallContext): Promise<KeysAnswer> {
  const limit = integerOf(fields, "limit", { min: 1, max: pageKeysMax, usual: pageKeysDefault });
  const span = spanAfter(spanOf({ prefix: bytesOf(fields, "prefix") }), bytesOf(fields, "after"));
  const query = { kind: "range", ...span, ...currentState, limit } as const;
  const { entries, count, more, revision } = await queryLocal(context, query, pageBytes);
  return { entries: entries.map(entryOf), count, more, revision };
}

export async function readKey(fields: Fields, context: CallContext): Promise<KeyAnswer> {
  const span = { key: bytesOf(fields, "key"), rangeEnd: undefined };
  const query = { kind: "range", ...span, ...currentState, limit: 1 } as const;
  const { entries, revision } = await queryLocal(context, query);
  const [pair] = entries;
  if (pair === undefined) return { entry: null, value: "", lease: null, revision };
  return {
    entry: entryOf(pair),
    value: base64(pair.value.subarray(0, valueBytesShown)),
    lease: pair.lease === 0 ? null : await leaseEntry(pair.lease, context),
    revision,
  };
}

/** Query options for the current state (revision 0). */
export const currentState = {
  revision: 0,
  keysOnly: false,
  countOnly: false,
  descending: false,
} as const;

/** Appending a zero byte to a key gives its immediate successor. */
function spanAfter(span: KeySpan, after: Uint8Array): KeySpan {
  if (after.length === 0) return span;
  return { key: Uint8Array.of(...after, 0), rangeEnd: span.rangeEnd };
}
