import type {
  CallOptions,
  KeySelection,
  KeyValue,
  PutOptions,
  PutResult,
  ReadOptions,
  Watch,
} from "@d-engine/client";
import {
  afterPrefix,
  CALL_CHECKS,
  checkOf,
  compareBytes,
  declareCall,
  isFunction,
  isOptions,
  isText,
  READ_CHECKS,
  toBytes,
  toText,
  WATCH_CHECKS,
} from "@d-engine/client/internal";
import { checkTimeout, EngineError } from "@d-engine/core";
import type { CoordinationClient } from "../coordination-client.js";
import type { InvalidEntry } from "../map/map-options.js";
import { isCheck, isClient } from "../recipe-checks.js";
import { portsOf, runningOn } from "../recipe-ports.js";
import { type Attempt, isLimit, LIFETIME_CHECKS } from "../transact/attempt.js";
import { transact } from "../transact/transact.js";
import type { Transaction } from "../transact/transaction.js";
import { schemaIn } from "../validate/validator.js";
import { RecordCodec } from "./record-codec.js";
import type {
  RecordEntry,
  RecordEvent,
  RecordList,
  RecordSelection,
  Records,
  RecordsOptions,
  RecordWatch,
  RecordWatchOptions,
  TransactionRecords,
  UpdateOptions,
} from "./record-types.js";
import { inTurn } from "./update-turns.js";

const isPrefix = checkOf('a non-empty string, such as "users/"', (value) => {
  return typeof value === "string" && value !== "";
});
const isTransaction = checkOf("the tx that transact passes to its function", (value) => {
  return typeof Object(value).scanPrefix === "function" && !("txn" in Object(value));
});
const isRecordsOptions = isOptions<RecordsOptions<unknown>>({
  schema: isCheck,
  check: isCheck,
  onInvalid: isFunction,
});
const SELECTION_CHECKS = { prefix: isText, after: isText, limit: isLimit } as const;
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
  put: declareCall("records.put", { key: isText }),
  delete: declareCall("records.delete", { key: isText }),
  list: declareCall("records.list", {
    options: isOptions<RecordSelection & ReadOptions>({ ...READ_CHECKS, ...SELECTION_CHECKS }),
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
 * Returns the JSON records whose keys start with `prefix`. Nothing is cached or kept open: every
 * call goes to the store. For a local copy with synchronous reads, use `map`.
 *
 * @example
 * const users = records(client, "users/", { schema: z.object({ logins: z.number() }) });
 * await users.put("ann", { logins: 0 });
 * await users.update("ann", (user) => ({ logins: (user?.logins ?? 0) + 1 }));
 * for (const { key, value } of (await users.list()).entries) console.log(key, value.logins);
 * @throws EngineError `INVALID_REQUEST` for invalid arguments
 */
export function records<Output = ReturnType<typeof JSON.parse>, Input = Output>(
  client: CoordinationClient,
  prefix: string,
  options: RecordsOptions<Output, Input> = {},
): Records<Output, Input> {
  check.records({ client, prefix, options });
  return new JsonRecords(client, prefix, options ?? {});
}

class JsonRecords<Output, Input> implements Records<Output, Input> {
  readonly prefix: string;
  readonly #client: CoordinationClient;
  readonly #codec: RecordCodec<Output>;
  readonly #onInvalid: ((entry: InvalidEntry) => void) | undefined;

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

  async list(options?: RecordSelection & ReadOptions): Promise<RecordList<Output>> {
    check.list({ options });
    const {
      prefix: _prefix,
      after: _after,
      limit = Number.POSITIVE_INFINITY,
      ...read
    } = options ?? {};
    const entries: RecordEntry<Output>[] = [];
    const keys = this.#selectionOf(options ?? {});
    let revision = 0;
    for await (const page of this.#client.pages(keys, {
      ...read,
      limit: Math.min(limit, pageKeys),
    })) {
      revision = page.revision;
      for (const record of page.entries) {
        const entry = await this.#entryOf(record, record.modRevision);
        if (entry !== undefined && entries.push(entry) === limit) return { entries, revision };
      }
    }
    return { entries, revision };
  }

  watch(options?: RecordWatchOptions): RecordWatch<Output> {
    check.watch({ options });
    const { prefix = "", ...rest } = options ?? {};
    const watch = this.#client.watch({ prefix: this.prefix + prefix }, rest);
    const events = this.#eventsOf(watch);
    const wrapped: RecordWatch<Output> = {
      ready: () => watch.ready(),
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
      const next = await change(bytes && (await this.#codec.decode(key, bytes)));
      if (next === undefined && bytes === undefined) return undefined;
      if (next === undefined) {
        const what = "records.update: change must return the new record, got undefined";
        throw new EngineError("INVALID_REQUEST", `${what}; use delete to remove a record`);
      }
      return await this.#codec.encode(key, this.#codec.toJson(key, next), (json, output) => {
        tx.put(full, json, isSet ? lifetime : { keepLease: bytes !== undefined });
        return output;
      });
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

  in(tx: Transaction): TransactionRecords<Output, Input> {
    check.in({ tx });
    return {
      get: async (key) => {
        check.get({ key });
        const bytes = await tx.get(this.prefix + key);
        return bytes && (await this.#codec.decode(key, bytes));
      },
      list: async (selection) => {
        check.list({ options: selection });
        return { entries: await this.#listIn(tx, selection ?? {}) };
      },
      put: (key, value, options) => {
        check.put({ key });
        const json = this.#codec.toJson(key, value);
        const valid = this.#codec.encode(key, json, (stored) => stored);
        if (typeof valid === "string") return tx.put(this.prefix + key, valid, options);
        return (tx as Attempt).putWhenValid(this.prefix + key, json, valid, options);
      },
      delete: (key) => {
        check.delete({ key });
        tx.delete(this.prefix + key);
      },
    };
  }

  /** Reads on after skipped records, so that a short page means the end. */
  async #listIn(tx: Transaction, selection: RecordSelection): Promise<RecordEntry<Output>[]> {
    const { limit } = selection;
    const entries: RecordEntry<Output>[] = [];
    const end = afterPrefix(
      new Uint8Array(toBytes(this.prefix + (selection.prefix ?? ""), "prefix")),
    );
    for (let keys = this.#selectionOf(selection); ; ) {
      const wanted = limit && limit - entries.length;
      const page = (await tx.range(keys, wanted ? { limit: wanted } : {})).entries;
      for (const record of page) {
        const entry = await this.#entryOf(record, 0);
        if (entry !== undefined) entries.push(entry);
      }
      if (page.length !== wanted || entries.length === limit) return entries;
      keys = { start: Uint8Array.of(...page.at(-1)!.key, 0), end };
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
  ): Promise<RecordEntry<Output> | undefined> {
    try {
      const key = toText(bytes, `a key under ${this.prefix}`).slice(this.prefix.length);
      return { key, value: await this.#codec.decode(key, value) };
    } catch (error) {
      if (this.#onInvalid === undefined) throw error;
      this.#onInvalid({ key: this.#lenientKeyOf(bytes), revision, error });
      return undefined;
    }
  }

  #lenientKeyOf(bytes: Uint8Array): string {
    return Buffer.from(bytes).toString().slice(this.prefix.length);
  }

  #selectionOf({ prefix = "", after }: RecordSelection): KeySelection {
    const first = toBytes(this.prefix + prefix, "prefix");
    const start = after === undefined ? first : toBytes(`${this.prefix}${after}\u0000`, "after");
    if (compareBytes(start, first) <= 0) return { prefix: first };
    const end = afterPrefix(new Uint8Array(first));
    // Nothing follows `after`. No key of a record contains this byte, which is not UTF-8.
    return compareBytes(start, end) < 0
      ? { start, end }
      : { prefix: Uint8Array.of(...first, 0xff) };
  }
}

const pageKeys = 1_000;
