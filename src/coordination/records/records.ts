import { checkTimeout } from "../../base/check-timeout.ts";
import { EngineError } from "../../base/errors.ts";
import {
  checkOf,
  isFunction,
  isOptions,
  isSignal,
  isText,
} from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import {
  CALL_CHECKS,
  type CallOptions,
  type KeyValue,
  type PutResult,
  READ_CHECKS,
  type ReadOptions,
} from "../../client/api/client-types.ts";
import type { PutOptions } from "../../client/api/engine-client.ts";
import { afterPrefix, type KeySelection } from "../../client/api/key-selection.ts";
import { toBytes, toText } from "../../client/api/to-bytes.ts";
import { WATCH_CHECKS, type Watch } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import type { InvalidEntry } from "../map/map-options.ts";
import { local, type Routes, streams, waits, withClient } from "../promised/with-client.ts";
import { isCheck, isClient } from "../recipe-checks.ts";
import { portsOf, runningOn } from "../recipe-ports.ts";
import { type Attempt, isLimit, isOrder, LIFETIME_CHECKS } from "../transact/attempt.ts";
import { transact } from "../transact/transact.ts";
import type { Transaction } from "../transact/transaction.ts";
import { schemaIn } from "../validate/validator.ts";
import { followKey } from "./follow-key.ts";
import { cursorAfter, keyOfCursor } from "./list-cursor.ts";
import { RecordCodec } from "./record-codec.ts";
import type {
  RecordEntry,
  RecordEvent,
  RecordList,
  RecordListOptions,
  RecordSelection,
  Records,
  RecordsOptions,
  RecordWatch,
  RecordWatchOptions,
  TransactionRecords,
  UpdateOptions,
} from "./record-types.ts";
import { UnseenFields } from "./unseen-fields.ts";
import { inTurn } from "./update-turns.ts";

const isPrefix = checkOf('a non-empty string, such as "users/"', (value) => {
  return typeof value === "string" && value !== "";
});
const isTransaction = checkOf("the tx that transact passes to its function", (value) => {
  return typeof Object(value).scanPrefix === "function" && !("txn" in Object(value));
});
const isKeyList = checkOf("an array of strings", (value) => {
  return Array.isArray(value) && [...value].every((key) => typeof key === "string");
});
const isRecordsOptions = isOptions<RecordsOptions<unknown>>({
  schema: isCheck,
  check: isCheck,
  onInvalid: isFunction,
});
const SELECTION_CHECKS = { prefix: isText, order: isOrder, after: isText, limit: isLimit } as const;
const { previous: _, ...watchChecks } = WATCH_CHECKS;

const check = {
  records: declareCall("records", {
    client: isClient,
    prefix: isPrefix,
    options: (value, call, name) => {
      // A schema in place of the options would otherwise be ignored, and nothing validated.
      if (typeof value === "function" || "~standard" in Object(value) || "parse" in Object(value)) {
        throw new EngineError(
          "INVALID_REQUEST",
          `${call}: ${name} must be { schema }, got a schema`,
        );
      }
      isRecordsOptions(value, call, name);
    },
  }),
  get: declareCall("records.get", { key: isText }),
  getMany: declareCall("records.getMany", { keys: isKeyList }),
  put: declareCall("records.put", { key: isText }),
  delete: declareCall("records.delete", { key: isText }),
  list: declareCall("records.list", {
    options: isOptions<RecordListOptions>({ ...READ_CHECKS, ...SELECTION_CHECKS, cursor: isText }),
  }),
  listIn: declareCall("records.list", {
    options: isOptions<RecordSelection & ReadOptions>({ ...READ_CHECKS, ...SELECTION_CHECKS }),
  }),
  follow: declareCall("records.follow", {
    key: isText,
    options: isOptions<Pick<CallOptions, "signal">>({ signal: isSignal }),
  }),
  watch: declareCall("records.watch", {
    options: isOptions<RecordWatchOptions>({ ...watchChecks, prefix: isText }),
  }),
  update: declareCall("records.update", {
    key: isText,
    change: isFunction,
    options: isOptions<UpdateOptions>({ ...CALL_CHECKS, ...LIFETIME_CHECKS }),
  }),
  in: declareCall("records.in", { tx: isTransaction }),
};

/**
 * Returns a collection of JSON values, which are stored under keys that start with `prefix`. With
 * the option `schema`, values are validated and get their type from the schema.
 *
 * Every call goes to the store, so there is nothing to close. For a local copy with synchronous
 * reads, use `map`.
 *
 * @example
 * const users = records(client, "users/", { schema: z.object({ logins: z.number() }) });
 * await users.put("ann", { logins: 0 });
 * await users.update("ann", (user) => ({ logins: (user?.logins ?? 0) + 1 }));
 * for (const { key, value } of (await users.list()).entries) console.log(key, value.logins);
 * @throws EngineError `INVALID_REQUEST` if the prefix or an option is invalid
 */
export function records<Output = ReturnType<typeof JSON.parse>, Input = Output>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  prefix: string,
  options: RecordsOptions<Output, Input> = {},
): Records<Output, Input> {
  check.records({ client, prefix, options });
  return withClient<Records<Output, Input>>(
    client,
    (given) => new JsonRecords(given, prefix, options ?? {}),
    routes,
  );
}

const routes: Routes<Records<unknown, unknown>> = {
  get: waits({ bounds: 1 }),
  getMany: waits({ bounds: 1 }),
  put: waits({ data: 1, bounds: 2 }),
  delete: waits({ bounds: 1 }),
  list: waits({ bounds: 0 }),
  follow: streams({ bounds: 1 }),
  watch: streams({ bounds: 0 }),
  update: waits({ bounds: 2 }),
  in: local,
};

class JsonRecords<Output, Input> implements Records<Output, Input> {
  readonly prefix: string;
  readonly #client: CoordinationClient;
  readonly #codec: RecordCodec<Output>;
  readonly #onInvalid: ((entry: InvalidEntry) => void) | undefined;
  #hasWarned = false;

  constructor(client: CoordinationClient, prefix: string, options: RecordsOptions<Output, Input>) {
    this.prefix = prefix;
    this.#client = client;
    this.#codec = new RecordCodec(prefix, schemaIn<Output>("records", options));
    this.#onInvalid = options.onInvalid;
  }

  async get(key: string, options?: ReadOptions): Promise<Output | undefined> {
    check.get({ key });
    const bytes = await this.#client.get(this.prefix + key, options);
    return bytes && (await this.#codec.decode(key, bytes));
  }

  async getMany(keys: readonly string[], options?: ReadOptions): Promise<(Output | undefined)[]> {
    check.getMany({ keys });
    const names = [...keys];
    const values = await this.#client.getMulti(
      names.map((key) => this.prefix + key),
      options,
    );
    return await Promise.all(
      values.map(async (bytes, at) => bytes && (await this.#codec.decode(names[at]!, bytes))),
    );
  }

  async put(key: string, value: Input, options?: PutOptions): Promise<PutResult> {
    check.put({ key });
    return await this.#codec.encode(key, this.#codec.toJson(key, value), (json) =>
      this.#client.put(this.prefix + key, json, options),
    );
  }

  async delete(key: string, options?: CallOptions): Promise<boolean> {
    check.delete({ key });
    return await this.#client.delete(this.prefix + key, options);
  }

  async list(options?: RecordListOptions): Promise<RecordList<Output>> {
    check.list({ options });
    const { prefix: _prefix, after, order, cursor, limit: given, ...read } = options ?? {};
    const limit = given ?? Number.POSITIVE_INFINITY;
    const selection = options ?? {};
    if (cursor && typeof after === "string") {
      throw new EngineError(
        "INVALID_REQUEST",
        "records.list: pass either after or cursor, not both",
      );
    }
    const keys = this.#selectionOf(
      cursor ? { ...selection, after: keyOfCursor(this.prefix, selection, cursor) } : selection,
    );
    const shape = { ...read, ...(order && { order }), limit: Math.min(limit, pageKeys) };
    const entries: RecordEntry<Output>[] = [];
    let revision = 0;
    for await (const page of this.#client.pages(keys, shape)) {
      revision = page.revision;
      for (const record of page.entries) {
        const entry = await this.#entryOf(record, record.modRevision);
        if (entry === undefined || entries.push(entry) < limit) continue;
        if (!page.more && record === page.entries.at(-1)) break;
        return { entries, revision, nextCursor: cursorAfter(this.prefix, selection, entry.key) };
      }
    }
    return { entries, revision };
  }

  follow(
    key: string,
    options?: Pick<CallOptions, "signal">,
  ): AsyncIterableIterator<Output | undefined, undefined> {
    check.follow({ key, options });
    const closing = new AbortController();
    const values = this.#valuesOf(key, closing, options?.signal ?? undefined);
    const wrapped: AsyncIterableIterator<Output | undefined, undefined> = {
      next: () => values.next(),
      // A generator would not return while it waits for a change.
      return: () => {
        closing.abort(closed);
        return values.return(undefined);
      },
      [Symbol.asyncIterator]: () => wrapped,
    };
    return wrapped;
  }

  watch(options?: RecordWatchOptions): RecordWatch<Output> {
    check.watch({ options });
    const { prefix = "", ...rest } = options ?? {};
    const watch = this.#client.watch({ prefix: this.prefix + prefix }, rest);
    const events = this.#eventsOf(watch);
    const wrapped: RecordWatch<Output> = {
      ready: (...extra) => watch.ready(...extra),
      next: () => events.next(),
      // A generator would not close the watch while it waits, or before its first step.
      return: async () => {
        await watch.return?.();
        return await events.return(undefined);
      },
      [Symbol.asyncIterator]: () => wrapped,
    };
    return wrapped;
  }

  async update(
    key: string,
    change: (current: Output | undefined) => Input | undefined | Promise<Input | undefined>,
    options?: UpdateOptions,
  ): Promise<Output> {
    check.update({ key, change, options });
    const { signal, timeoutMs, ...lifetime } = options ?? {};
    const full = this.prefix + key;
    const isSet = Object.values(lifetime).some((value) => value !== undefined);
    const work = async (tx: Transaction): Promise<Output | undefined> => {
      const bytes = await tx.get(full);
      const unseen = this.#unseenIn(tx);
      const next = await change(bytes && (await this.#codec.decode(key, bytes, unseen)));
      if (next === undefined && bytes === undefined) return undefined;
      if (next === undefined) {
        const what = "records.update: change must return the new record, got undefined";
        throw new EngineError("INVALID_REQUEST", `${what}; use delete to remove a record`);
      }
      const put = (stored: string, output: Output): Output => {
        tx.put(full, stored, isSet ? lifetime : { keepLease: bytes !== undefined });
        return output;
      };
      const json = this.#codec.toJson(key, next);
      return await this.#codec.encode(key, json, put, unseen.written(key, next));
    };
    const client = this.#client;
    const { clock } = portsOf(client);
    const calledMs = clock.nowMs();
    const run = () => {
      const leftMs =
        timeoutMs === undefined ? undefined : Math.max(1, calledMs + timeoutMs - clock.nowMs());
      return transact(client, work, {
        ...(signal && { signal }),
        ...(leftMs && { timeoutMs: leftMs }),
      });
    };
    const wait = {
      signal,
      timeoutMs: timeoutMs === undefined ? undefined : checkTimeout(timeoutMs),
    };
    return (await runningOn(client, () => inTurn(client, full, wait, run))) as Output;
  }

  in(tx: Transaction, ...extra: []): TransactionRecords<Output, Input> {
    checkNoOptions("in", extra);
    check.in({ tx });
    const unseen = this.#unseenIn(tx);
    const get = async (key: string, ...extra: []): Promise<Output | undefined> => {
      checkNoOptions("get", extra);
      check.get({ key });
      const bytes = await tx.get(this.prefix + key);
      return bytes && (await this.#codec.decode(key, bytes, unseen));
    };
    return {
      get,
      getMany: async (keys, ...extra) => {
        checkNoOptions("getMany", extra);
        check.getMany({ keys });
        return await Promise.all(keys.map((key) => get(key)));
      },
      list: async (selection) => {
        check.listIn({ options: selection });
        return { entries: await this.#listIn(tx, selection ?? {}) };
      },
      put: (key, value, options) => {
        check.put({ key });
        const json = this.#codec.toJson(key, value);
        const restore = unseen.written(key, value);
        const valid = this.#codec.encode(key, json, (stored) => stored, restore);
        if (typeof valid === "string") return tx.put(this.prefix + key, valid, options);
        // A read before the validation ends must find the stripped fields too.
        const meanwhile = restore?.(json, () => true) ?? json;
        return (tx as Attempt).putWhenValid(this.prefix + key, meanwhile, valid, options);
      },
      delete: (key, ...extra) => {
        checkNoOptions("delete", extra);
        check.delete({ key });
        tx.delete(this.prefix + key);
        unseen.forget(key);
      },
    };
  }

  /** All views of one prefix in a transaction share what it has read. */
  #unseenIn(tx: Transaction): UnseenFields {
    const byPrefix = unseenOf.get(tx) ?? new Map<string, UnseenFields>();
    const unseen = byPrefix.get(this.prefix) ?? new UnseenFields((key) => this.#warnOfLoss(key));
    unseenOf.set(tx, byPrefix.set(this.prefix, unseen));
    return unseen;
  }

  #warnOfLoss(key: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const what = `a write of ${JSON.stringify(this.prefix + key)} adds array items and removes others that have fields unknown to the schema`;
    const advice = "if the new items are edited copies, they lose those fields: give each an id";
    process.emitWarning(`${what}; ${advice}`, { code: "D_ENGINE_RECORDS" });
  }

  /** Reads on after skipped records, so that a short page means the end. */
  async #listIn(tx: Transaction, selection: RecordSelection): Promise<RecordEntry<Output>[]> {
    const { limit, order } = selection;
    const entries: RecordEntry<Output>[] = [];
    for (let keys = this.#selectionOf(selection); ;) {
      const wanted = limit && limit - entries.length;
      const shape = { ...(order && { order }), ...(wanted && { limit: wanted }) };
      const page = (await tx.range(keys, shape)).entries;
      for (const record of page) {
        const entry = await this.#entryOf(record, 0, this.#unseenIn(tx));
        if (entry !== undefined) entries.push(entry);
      }
      if (page.length !== wanted || entries.length === limit) return entries;
      keys = this.#selectionOf(selection, page.at(-1)!.key);
    }
  }

  async *#valuesOf(
    key: string,
    closing: AbortController,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Output | undefined, undefined> {
    signal?.throwIfAborted();
    const abort = (): void => closing.abort(signal?.reason);
    signal?.addEventListener("abort", abort);
    try {
      for await (const record of followKey(this.#client, this.prefix + key, closing.signal)) {
        const entry = record && (await this.#entryOf(record, record.modRevision));
        if (record === undefined || entry !== undefined) yield entry?.value;
      }
    } catch (error) {
      if (closing.signal.reason !== closed) throw error;
    } finally {
      signal?.removeEventListener("abort", abort);
    }
  }

  async *#eventsOf(watch: Watch): AsyncGenerator<RecordEvent<Output>, undefined> {
    for await (const { events } of watch) {
      for (const event of events) {
        const { revision } = event;
        const entry = event.kind === "put" && (await this.#entryOf(event.record, revision));
        if (entry) yield { kind: "put", ...entry, revision };
        else if (event.kind === "delete")
          yield { kind: "delete", key: this.#lenientKeyOf(event.key), revision };
      }
    }
  }

  /** Returns `undefined` for an invalid record that has been reported to `onInvalid`. */
  async #entryOf(
    { key: bytes, value }: KeyValue,
    revision: number,
    unseen?: UnseenFields,
  ): Promise<RecordEntry<Output> | undefined> {
    try {
      const key = toText(bytes, `a key under ${this.prefix}`).slice(this.prefix.length);
      return { key, value: await this.#codec.decode(key, value, unseen) };
    } catch (error) {
      if (this.#onInvalid === undefined) throw error;
      this.#onInvalid({ key: this.#lenientKeyOf(bytes), revision, error });
      return undefined;
    }
  }

  #lenientKeyOf(bytes: Uint8Array): string {
    return Buffer.from(bytes).toString().slice(this.prefix.length);
  }

  /** Returns the selected keys that follow `last`, which is a full key, or else `after`. */
  #selectionOf({ prefix, after, order }: RecordSelection, last?: Uint8Array): KeySelection {
    const first = toBytes(this.prefix + (prefix ?? ""), "prefix");
    const bound = last ?? (typeof after === "string" && toBytes(this.prefix + after, "after"));
    if (!bound) return { prefix: first };
    const span = { start: first, end: afterPrefix(new Uint8Array(first)) };
    if (order === "descending") {
      if (Buffer.compare(bound, span.end) < 0) span.end = new Uint8Array(bound);
    } else if (Buffer.compare(bound, first) >= 0) span.start = Uint8Array.of(...bound, 0);
    // An empty span is refused. No key of a record contains this byte, which is not UTF-8.
    return Buffer.compare(span.start, span.end) < 0
      ? span
      : { prefix: Uint8Array.of(...first, 0xff) };
  }
}

const pageKeys = 1_000;
/** The abort reason of a `follow` that its reader has ended. */
const closed = Symbol("closed");
const unseenOf = new WeakMap<Transaction, Map<string, UnseenFields>>();
