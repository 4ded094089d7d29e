import type { CallOptions, PutResult, ReadOptions } from "../../client/api/client-types.ts";
import type { PutOptions } from "../../client/api/engine-client.ts";
import type { WatchOptions } from "../../client/api/watch-types.ts";
import type { InvalidEntry } from "../map/map-options.ts";
import type { TransactOptions } from "../transact/transact.ts";
import type { Transaction, TransactionPutOptions } from "../transact/transaction.ts";
import type { Validator } from "../validate/validator.ts";

/** Options for `records`. */
export interface RecordsOptions<Output, Input = Output> {
  /** Validates every record that is written or read, and gives the records their type. */
  readonly schema?: Validator<Output, Input> | ((value: unknown) => Promise<Output>);
  /** Another name for `schema`. */
  readonly check?: Validator<Output, Input> | ((value: unknown) => Promise<Output>);
  /**
   * Makes `list`, `watch` and `follow` skip stored values that are not JSON or fail the schema, and reports
   * them here.
   * @defaultValue such a value makes the call fail with `INVALID_REQUEST`
   */
  readonly onInvalid?: (entry: InvalidEntry) => void;
}

/** A record and its key, without the prefix. */
export interface RecordEntry<T> {
  readonly key: string;
  readonly value: T;
}

/** Selects the records of a `list`. */
export interface RecordSelection {
  /** Only keys that start with this. */
  readonly prefix?: string;
  /**
   * The order of the keys, by their UTF-8 bytes. With a date or a sortable id after `prefix`,
   * `descending` lists the newest first.
   * @defaultValue "ascending"
   */
  readonly order?: "ascending" | "descending";
  /** Only keys that follow this one in `order`. Pass the last key of a page to get the next page. */
  readonly after?: string;
  /** The maximum number of records. @defaultValue all */
  readonly limit?: number;
}

/** Options for `Records.list`. */
export interface RecordListOptions extends RecordSelection, ReadOptions {
  /**
   * The `nextCursor` of the previous page, which must have had the same `prefix` and `order`. `null`
   * and `""` select the first page, so a query parameter can be passed as it is. Cannot be combined
   * with `after`.
   */
  readonly cursor?: string | null | undefined;
}

/** The result of `list`: records in key order, all read at one revision. */
export interface RecordList<T> {
  readonly entries: readonly RecordEntry<T>[];
  /** Watch from `revision + 1` to get every later change. */
  readonly revision: number;
  /**
   * Set if `limit` has left keys out. Pass it as `cursor` to get the next page. It is safe in a URL
   * and never expires. It is not encrypted: it contains the last key, without the prefixes.
   */
  readonly nextCursor?: string;
}

/** A change to a record. */
export type RecordEvent<T> =
  | { readonly kind: "put"; readonly key: string; readonly value: T; readonly revision: number }
  | { readonly kind: "delete"; readonly key: string; readonly revision: number };

/** Options for `Records.watch`. */
export interface RecordWatchOptions extends Omit<WatchOptions, "previous"> {
  /** Only keys that start with this. */
  readonly prefix?: string;
}

/** Yields each change once and in order. It ends and fails like a `Watch`. */
export interface RecordWatch<T> extends AsyncIterableIterator<RecordEvent<T>, undefined> {
  /** Resolves once every later write is certain to be reported. See `Watch.ready`. */
  ready(): Promise<number>;
}

/** Options for `update`. Without `ttlMs`, `expiresAt` or `lease`, a record keeps its expiry. */
export interface UpdateOptions extends TransactOptions, TransactionPutOptions {}

/**
 * The JSON records under a key prefix.
 *
 * `Input` is the type that you write, and `Output` is the type that you read. They differ only if
 * the schema transforms values. A write stores the transformed value if reading that value would
 * give the same value again. Otherwise it stores the value that you passed.
 *
 * Methods reject like those of the client, and with `INVALID_REQUEST` for a value that fails the
 * schema or that JSON cannot hold, such as `NaN` or a `Map`.
 */
export interface Records<Output, Input = Output> {
  readonly prefix: string;
  /** Returns a record, or `undefined` if there is none. */
  get(key: string, options?: ReadOptions): Promise<Output | undefined>;
  /**
   * Returns the records in the order of `keys`, with `undefined` for each missing one. All are read
   * at one revision, in one request.
   *
   * @example
   * const [ann, bob] = await users.getMany(["ann", "bob"]);
   */
  getMany(keys: readonly string[], options?: ReadOptions): Promise<(Output | undefined)[]>;
  /**
   * Creates a record, or replaces the whole record. Stored fields that the schema does not know are
   * lost; `update` keeps them.
   */
  put(key: string, value: Input, options?: PutOptions): Promise<PutResult>;
  /** Deletes a record. Resolves to whether it existed. */
  delete(key: string, options?: CallOptions): Promise<boolean>;
  /**
   * Reads all records, or the selected ones. A page reads only its own records, however many there
   * are. A record that exists the whole time appears on exactly one page, even if other records
   * change between two pages.
   *
   * @throws EngineError `INVALID_REQUEST` if `cursor` is damaged or belongs to another list
   * @example
   * // Keys are USER/DATE-ID, so this lists Ann's newest uploads first.
   * const page = await uploads.list({ prefix: "ann/", order: "descending", limit: 20, cursor });
   * const link = page.nextCursor && `/uploads?cursor=${page.nextCursor}`;
   */
  list(options?: RecordListOptions): Promise<RecordList<Output>>;
  /**
   * Reports changes by any process.
   *
   * @example
   * for await (const event of users.watch()) console.log(event.kind, event.key);
   */
  watch(options?: RecordWatchOptions): RecordWatch<Output>;
  /**
   * Yields a record's current value, and then its value after each change. `undefined` means that
   * there is no record. A reader that falls behind the store's history skips to the current value.
   * The first read fails like `get`; later outages are waited out.
   *
   * `break` and closing the client end the loop. `signal` makes it throw the signal's reason.
   *
   * @example
   * for await (const upload of uploads.follow(id, { signal })) {
   *   console.log(upload?.state ?? "deleted");
   * }
   */
  follow(
    key: string,
    options?: Pick<CallOptions, "signal">,
  ): AsyncIterableIterator<Output | undefined, undefined>;
  /**
   * Atomically replaces a record with the result of `change`, and resolves to the new record.
   * `change` gets `undefined` if there is no record, and may return `undefined` to leave it so. It
   * runs again if another process changes the record meanwhile, so it must have no side effects. If
   * it throws, nothing is written. Rejects like `transact`.
   *
   * Stored fields that the schema strips are kept, at any depth, because a newer version of your
   * program may have written them. To remove such a field, set it to `undefined`.
   *
   * @example
   * await users.update("ann", (user) => user && { ...user, logins: user.logins + 1 });
   */
  update(
    key: string,
    change: (current: Output | undefined) => Input | Promise<Input>,
    options?: UpdateOptions,
  ): Promise<Output>;
  /** The same, for a `change` that may leave a missing record missing. */
  update(
    key: string,
    change: (current: Output | undefined) => Input | undefined | Promise<Input | undefined>,
    options?: UpdateOptions,
  ): Promise<Output | undefined>;
  /**
   * Returns a view of the records inside a transaction.
   *
   * @example
   * await transact(client, async (tx) => {
   *   const user = await users.in(tx).get("ann");
   *   if (user !== undefined) await archive.in(tx).put("ann", user);
   *   users.in(tx).delete("ann");
   * });
   */
  in(tx: Transaction): TransactionRecords<Output, Input>;
}

/** The records under a prefix, as one transaction sees them. */
export interface TransactionRecords<Output, Input = Output> {
  /** Returns a record, or `undefined` if there is none. */
  get(key: string): Promise<Output | undefined>;
  /** Returns the records in the order of `keys`, with `undefined` for each missing one. */
  getMany(keys: readonly string[]): Promise<(Output | undefined)[]>;
  /** Reads all records, or the selected ones, in key order. */
  list(selection?: RecordSelection): Promise<Pick<RecordList<Output>, "entries">>;
  /**
   * Sets a record when the transaction commits. An invalid value fails the transaction. If the
   * transaction has read the record, fields that the schema stripped are kept, as in `update`.
   */
  put(key: string, value: Input, options?: TransactionPutOptions): void | Promise<void>;
  /** Deletes a record when the transaction commits. */
  delete(key: string): void;
}
