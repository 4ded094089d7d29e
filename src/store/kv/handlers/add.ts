import { keyToString, stringToKey } from "../../../wire/codec/key-string.ts";
import type { AddCommand, RangeQuery } from "../../../wire/codec/kv-command.ts";
import type { PutCommand } from "../../../wire/codec/put-command.ts";
import type { KvStore } from "../kv-store.ts";
import { readRange } from "../query/read-range.ts";
import { recordValue, valueBytes } from "../records/record.ts";
import type { WriteOutcome } from "../write-outcome.ts";
import { setKey } from "./put.ts";
import { TXN_RESULT_BYTES_MAX } from "./txn.ts";

/** The length of the longest value of a counter, which is -(2^53 - 1). */
export const COUNTER_BYTES_MAX = 17;

/** Applies an addition if it can. Either way, the result shows the key as a transaction's read would. */
export function applyAdd(store: KvStore, add: AddCommand): WriteOutcome {
  const existed = store.has(keyToString(add.key));
  const put = putOfAdd(store, add);
  if (put !== undefined) {
    setKey(store, put);
    store.commit();
  }
  const { records, revision } = store;
  const query = { ...wholeKey, key: add.key };
  const { entries, count, more } = readRange(records, revision, query, TXN_RESULT_BYTES_MAX);
  const succeeded = put !== undefined;
  const results = [{ kind: "range", entries, count, more, revision } as const];
  return { succeeded, revision, existed, detail: { kind: "txn", succeeded, results } };
}

/** Returns the put that an addition amounts to now, or `undefined` if it would fail. */
export function putOfAdd(store: KvStore, add: AddCommand): PutCommand | undefined {
  const { key, increase, decrease } = add;
  const record = store.records.get(keyToString(key));
  if (record !== undefined && valueBytes(record) > COUNTER_BYTES_MAX) return undefined;
  const text = record === undefined ? "0" : keyToString(recordValue(record));
  const before = Number(text);
  const isValid = String(before) === text && Number.isSafeInteger(before);
  const fits = Number.isSafeInteger(before + increase) && Number.isSafeInteger(before - decrease);
  if (!isValid || !fits) return undefined;
  const value = stringToKey(String(before + increase - decrease));
  if (record === undefined) return firstPutOf(add, value);
  return { kind: "put", key, value, ttlMs: 0, keepLease: true };
}

/** Returns the put with which an addition would create its key. */
export function firstPutOf({ key, ttlMs, expiresAtMs }: AddCommand, value: Uint8Array): PutCommand {
  return { kind: "put", key, value, ttlMs, ...(expiresAtMs !== 0 && { expiresAtMs }) };
}

const wholeKey: Omit<RangeQuery, "key"> = {
  kind: "range",
  ...{ rangeEnd: undefined, limit: 0, revision: 0 },
  ...{ keysOnly: false, countOnly: false, descending: false },
};
