import { spanOf } from "../../client/api/key-selection.ts";
import type { KeySpan, KvPair } from "../../wire/codec/kv-command.ts";
import type { KeyAnswer, KeysAnswer } from "../api-types.ts";
import type { Fields } from "../http/read-json.ts";
import { INTERNAL_SPAN, surroundsInternal, withoutInternal } from "../store/internal-keys.ts";
import { rangeOf, type Store } from "../store/store.ts";
import type { StoreContext } from "./call.ts";
import { entryOf } from "./entries.ts";
import { bytesOf, flagOf, integerOf } from "./fields.ts";
import { leaseEntry } from "./leases.ts";

const pageKeysMax = 200;
const pageKeysDefault = 50;
/** Byte limit for the values in one read. May be exceeded by one large value. */
const pageBytes = 4 * 1024 * 1024;
/** Longer values are truncated to this size. */
const valueBytesShown = 256 * 1024;

/**
 * Returns one page of the keys with `prefix`, starting after the key `after`. `hideInternal` leaves
 * out the keys of recipes, unless the prefix names them.
 */
export async function listKeys(fields: Fields, { store }: StoreContext): Promise<KeysAnswer> {
  const limit = integerOf(fields, "limit", { min: 1, max: pageKeysMax, usual: pageKeysDefault });
  const prefix = bytesOf(fields, "prefix");
  const span = spanAfter(spanOf({ prefix }), bytesOf(fields, "after"));
  const hides = flagOf(fields, "hideInternal") && surroundsInternal(prefix);
  const page = await readPage(store, hides ? withoutInternal(span) : [span], limit);
  const hidden = hides ? (await store.query(rangeOf(INTERNAL_SPAN, 0, true))).count : 0;
  return { ...page, hidden };
}

/** Reads consecutive spans as one. Reports the oldest revision, so that a watch misses nothing. */
async function readPage(store: Store, spans: readonly KeySpan[], limit: number) {
  const pairs: KvPair[] = [];
  let count = 0;
  let revision: number | undefined;
  for (const span of spans) {
    const isFull = pairs.length === limit || pairs.length < count;
    const part = await store.query(rangeOf(span, limit - pairs.length, isFull), pageBytes);
    pairs.push(...part.entries);
    count += part.count;
    revision ??= part.revision;
  }
  return {
    entries: pairs.map(entryOf),
    count,
    more: pairs.length < count,
    revision: revision ?? 0,
  };
}

export async function readKey(fields: Fields, { store }: StoreContext): Promise<KeyAnswer> {
  const span = { key: bytesOf(fields, "key"), rangeEnd: undefined };
  const { entries, revision } = await store.query(rangeOf(span, 1));
  const [pair] = entries;
  if (pair === undefined) return { entry: null, value: "", lease: null, revision };
  return {
    entry: entryOf(pair),
    value: pair.value.subarray(0, valueBytesShown).toBase64(),
    lease: pair.lease === 0 ? null : await leaseEntry(pair.lease, store),
    revision,
  };
}

/** Appending a zero byte to a key gives its immediate successor. */
function spanAfter(span: KeySpan, after: Uint8Array): KeySpan {
  if (after.length === 0) return span;
  return { key: Uint8Array.of(...after, 0), rangeEnd: span.rangeEnd };
}
