import type { Bytes, KeyValue } from "../../client/api/client-types.ts";
import type { PutOptions } from "../../client/api/engine-client.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";

/** The lifetime of a key that a transaction puts. See `PutOptions`. */
export type TransactionPutOptions = Pick<PutOptions, "ttlMs" | "expiresAt" | "lease" | "keepLease">;

/** Options for `Transaction.range`. */
export interface TransactionRangeOptions {
  /**
   * The maximum number of keys to return. Changes beyond the last one cause no conflict.
   * @defaultValue all keys
   */
  readonly limit?: number;
  /**
   * The order of the keys, which applies before `limit`.
   * @defaultValue "ascending"
   */
  readonly order?: "ascending" | "descending";
}

/** The keys of a range, sorted by their bytes. Use `asText` to decode them. */
export interface TransactionRange {
  readonly entries: readonly KeyValue[];
}

/**
 * One attempt of `transact`. All reads see the store at one revision, plus the attempt's own writes.
 * Writes are buffered until the function returns. For JSON values, use `records(…).in(tx)`.
 *
 * Every method throws `INVALID_REQUEST` for invalid arguments, and once the function has returned.
 */
export interface Transaction {
  /** Returns the value of a key, or `undefined` if the key does not exist. */
  get(key: Bytes): Promise<Uint8Array | undefined>;
  /** Reads the value of a key as UTF-8 text. */
  getString(key: Bytes): Promise<string | undefined>;
  /** Reads the selected keys. A key that is added, changed or deleted later causes a retry. */
  range(selection: KeySelection, options?: TransactionRangeOptions): Promise<TransactionRange>;
  /** Shorthand for `range({ prefix })`. */
  scanPrefix(prefix: Bytes): Promise<TransactionRange>;
  /** Sets a key when the transaction commits. */
  put(key: Bytes, value: Bytes, options?: TransactionPutOptions): void;
  /** Deletes a key when the transaction commits. */
  delete(key: Bytes): void;
  /** Deletes the keys that the selection has when the transaction commits. */
  deleteRange(selection: KeySelection): void;
}
