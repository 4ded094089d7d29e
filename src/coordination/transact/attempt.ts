import { EngineError, isEngineError } from "../../base/errors.ts";
import {
  checkOf,
  isBoolean,
  isBytes,
  isNumber,
  isOneOf,
  isOptions,
} from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import type { Bytes, CallOptions, KeyValue } from "../../client/api/client-types.ts";
import { isKeys, type KeySelection } from "../../client/api/key-selection.ts";
import { isLease, leaseIdOf } from "../../client/api/kv/lease.ts";
import { isTime } from "../../client/api/kv/ttl.ts";
import { type TxnParts, type TxnStep, txnParts } from "../../client/api/kv/txn-steps.ts";
import { isFull } from "../../client/api/retry.ts";
import { toBytes, toText } from "../../client/api/to-bytes.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import {
  after,
  bytesOf,
  contains,
  nameOf,
  type Span,
  selectionOf,
  spanOfSelection,
} from "./key-spans.ts";
import type { Carrier, Footprint } from "./shared-commits.ts";
import { SnapshotReads } from "./snapshot-reads.ts";
import type {
  Transaction,
  TransactionPutOptions,
  TransactionRange,
  TransactionRangeOptions,
} from "./transaction.ts";
import type { Turn } from "./turn.ts";

export const isLimit = checkOf("a positive integer", (value) => {
  return Number.isSafeInteger(value) && Number(value) >= 1;
});
export const isOrder = isOneOf("ascending", "descending");
export const LIFETIME_CHECKS = {
  ttlMs: isNumber,
  expiresAt: isTime,
  lease: isLease,
  keepLease: isBoolean,
} as const;

const checkGet = declareCall("tx.get", { key: isBytes });
const checkDelete = declareCall("tx.delete", { key: isBytes });
const checkDeleteRange = declareCall("tx.deleteRange", { selection: isKeys });
const checkScanPrefix = declareCall("tx.scanPrefix", { prefix: isBytes });
const checkRange = declareCall("tx.range", {
  selection: isKeys,
  options: isOptions<TransactionRangeOptions>({ limit: isLimit, order: isOrder }),
});
const checkPut = declareCall("tx.put", {
  key: isBytes,
  value: isBytes,
  options: isOptions<TransactionPutOptions>(LIFETIME_CHECKS),
});

type PutStep = Omit<Extract<TxnStep, { readonly kind: "put" }>, "value"> & {
  readonly value: Uint8Array;
};

/** A recipe's own share of a transaction. It must write only keys that nothing else in it writes. */
export interface CommitPart {
  /** Called once the function has returned. Returns conditions, and steps for when all hold. */
  parts(): Promise<Required<TxnParts>>;
  /** Adds the keys of `parts` to `footprint`. Returns false if single keys cannot describe them. */
  describe?(footprint: Footprint): boolean;
  /** Called if a full store has refused `steps`. May return deletes that make up for them. */
  makeRoom?(
    steps: readonly TxnStep[],
    refusal: EngineError,
  ): Promise<Required<TxnParts> | undefined>;
}

/** One run of a transaction's function: its reads, and the writes that it has buffered. */
export class Attempt implements Transaction {
  readonly #client: CoordinationClient;
  readonly #bounds: () => CallOptions;
  readonly #turn: Turn;
  readonly #reads: SnapshotReads;
  /** The last write to each key; `undefined` for a delete. They override `#cleared`. */
  readonly #writes = new Map<string, PutStep | undefined>();
  readonly #cleared: Span[] = [];
  readonly #validations: Promise<void>[] = [];
  readonly #attached = new Map<string, CommitPart>();
  #isOver = false;

  /** Only the first attempt may begin with a stale snapshot, so a lagging member still makes progress. */
  constructor(client: CoordinationClient, bounds: () => CallOptions, turn: Turn, isFirst: boolean) {
    this.#turn = turn;
    this.#client = client;
    this.#bounds = bounds;
    const oldestRevision = isFirst ? turn.knownRevision : Number.POSITIVE_INFINITY;
    this.#reads = new SnapshotReads(client, bounds, oldestRevision);
  }

  /** Whether the reads may be older than the attempt. */
  get isUnconfirmed(): boolean {
    return this.#reads.isUnconfirmed;
  }

  /** See `SnapshotReads.confirm`. */
  confirm(): Promise<boolean> {
    return this.#reads.confirm();
  }

  /** Whether the attempt must start over, whatever its function did. */
  get isStale(): boolean {
    return this.#reads.isStale;
  }

  async get(key: Bytes, ...extra: []): Promise<Uint8Array | undefined> {
    checkNoOptions("get", extra);
    this.#checkOpen();
    checkGet({ key });
    const name = nameOf(key);
    if (this.#isWritten(name)) return this.#writes.get(name)?.value.slice();
    const record = await this.#reads.get(name);
    return record && new Uint8Array(record.value);
  }

  async getString(key: Bytes, ...extra: []): Promise<string | undefined> {
    checkNoOptions("getString", extra);
    const value = await this.get(key);
    return value && toText(value, "the value");
  }

  async range(
    selection: KeySelection,
    options?: TransactionRangeOptions,
  ): Promise<TransactionRange> {
    this.#checkOpen();
    checkRange({ selection, options });
    const limit = options?.limit ?? Number.POSITIVE_INFINITY;
    const isDescending = options?.order === "descending";
    const span = spanOfSelection(selection);
    const own = [...this.#writes].filter(([name]) => contains(span, name));
    const cleared = this.#cleared.filter(({ from, to }) => from < span.to && span.from < to);
    // Read enough keys to make up for those that this attempt has deleted.
    const wanted = cleared.length > 0 ? Number.POSITIVE_INFINITY : limit + own.length;
    const merged = new Map<string, KeyValue>();
    for (const { key, value } of await this.#reads.range(span, wanted, isDescending)) {
      const name = nameOf(key);
      if (!cleared.some((one) => contains(one, name))) merged.set(name, { key, value });
    }
    for (const [name, put] of own) {
      if (put === undefined) merged.delete(name);
      else merged.set(name, { key: bytesOf(name), value: put.value.slice() });
    }
    const names = [...merged.keys()].sort();
    if (isDescending) names.reverse();
    return { entries: names.slice(0, limit).map((name) => merged.get(name)!) };
  }

  async scanPrefix(prefix: Bytes, ...extra: []): Promise<TransactionRange> {
    checkNoOptions("scanPrefix", extra);
    checkScanPrefix({ prefix });
    return await this.range({ prefix });
  }

  put(key: Bytes, value: Bytes, options?: TransactionPutOptions): void {
    this.#checkOpen();
    checkPut({ key, value, options });
    const name = nameOf(key);
    const step: PutStep = {
      kind: "put",
      key: bytesOf(name),
      value: new Uint8Array(toBytes(value, "value")),
      ...this.#lifetimeOf(name, options ?? {}),
    };
    // Validate now, so that an error points at this call.
    this.#client.txn().then(step);
    this.#writes.set(name, step);
  }

  /**
   * Like `put`, for a value whose validation is asynchronous. `valid` resolves to the value to store.
   * The commit waits for it, so the put counts even if the caller does not await it.
   */
  putWhenValid(
    key: string,
    value: string,
    valid: Promise<string>,
    options?: TransactionPutOptions,
  ): Promise<void> {
    // If `put` throws, nothing else would handle a rejection.
    valid.catch(() => undefined);
    this.put(key, value, options);
    const name = nameOf(key);
    const step = this.#writes.get(name)!;
    const done = valid.then((final) => {
      if (this.#writes.get(name) !== step) return;
      this.#writes.set(name, { ...step, value: toBytes(final, "value") });
    });
    done.catch(() => undefined);
    this.#validations.push(done);
    return done;
  }

  /** Rejects if any value given to `putWhenValid` is invalid. */
  async validated(): Promise<void> {
    if (this.#validations.length > 0) await Promise.all(this.#validations);
  }

  /** Returns the part named `name`, which `create` makes on first use. It is committed with the rest. */
  attach<Part extends CommitPart>(name: string, create: () => Part): Part {
    this.#checkOpen();
    if (!this.#attached.has(name)) this.#attached.set(name, create());
    return this.#attached.get(name) as Part;
  }

  delete(key: Bytes, ...extra: []): void {
    checkNoOptions("delete", extra);
    this.#checkOpen();
    checkDelete({ key });
    this.#writes.set(nameOf(key), undefined);
  }

  deleteRange(selection: KeySelection, ...extra: []): void {
    checkNoOptions("deleteRange", extra);
    this.#checkOpen();
    checkDeleteRange({ selection });
    const span = spanOfSelection(selection);
    for (const name of this.#writes.keys()) if (contains(span, name)) this.#writes.delete(name);
    this.#cleared.push(span);
  }

  end(): void {
    this.#isOver = true;
  }

  /** Applies the writes if nothing that was read has changed. Resolves to whether it did. */
  async commit(carrier?: Carrier): Promise<boolean> {
    const attached: Required<TxnParts>[] = [];
    for (const part of this.#attached.values()) attached.push(await part.parts());
    const steps = [
      ...this.#cleared.flatMap((span) => this.#deletesAround(span)),
      ...[...this.#writes].map(
        ([name, put]): TxnStep => put ?? { kind: "delete", keys: bytesOf(name) },
      ),
      ...attached.flatMap((part) => part.then),
    ];
    if (steps.length === 0) return !this.isUnconfirmed || (await this.confirm());
    const conditions = [...this.#reads.conditions, ...attached.flatMap((part) => part.if)];
    const parts = txnParts(conditions, steps);
    const send = () => this.#send(parts);
    try {
      if (carrier === undefined) return await send();
      const footprint = () => this.#footprint();
      return await carrier({
        client: this.#client,
        bounds: this.#bounds(),
        parts,
        footprint,
        send,
      });
    } catch (error) {
      if (!isFull(error)) throw error;
      return await this.#sendWithRoom(parts, error);
    }
  }

  #footprint(): Footprint | undefined {
    const reads = this.#reads.keys;
    if (reads === undefined || this.#cleared.length > 0) return undefined;
    const footprint = { reads, writes: [...this.#writes.keys()], signals: [] };
    return this.#attached.values().every((part) => part.describe?.(footprint))
      ? footprint
      : undefined;
  }

  async #send(parts: TxnParts): Promise<boolean> {
    return (await this.#turn.commit(this.#client, parts, this.#bounds())).succeeded;
  }

  async #sendWithRoom(parts: Required<TxnParts>, refusal: EngineError): Promise<boolean> {
    for (const part of this.#attached.values()) {
      const room = await part.makeRoom?.(parts.then, refusal);
      if (room === undefined) continue;
      const both = txnParts([...parts.if, ...room.if], [...parts.then, ...room.then]);
      return await this.#send(both).catch((error: unknown) => {
        // The caller did not ask for the deletes, so their own refusal would mislead it.
        const isAboutRoom =
          isEngineError(error, "INVALID_REQUEST") || isEngineError(error, "PERMISSION_DENIED");
        throw isAboutRoom && error.outcome === "rejected" ? refusal : error;
      });
    }
    throw refusal;
  }

  /** The store sees only the last put of a key, so `keepLease` must carry over an earlier one. */
  #lifetimeOf(
    name: string,
    options: TransactionPutOptions,
  ): Omit<PutStep, "kind" | "key" | "value"> {
    const { lease, ttlMs, expiresAt, keepLease } = options;
    if (keepLease && this.#isWritten(name)) {
      const earlier = this.#writes.get(name);
      if (earlier === undefined) {
        throw new EngineError(
          "KEY_NOT_FOUND",
          "tx.put: keepLease is set, but this transaction has deleted the key",
        );
      }
      const { kind: _kind, key: _key, value: _value, ...lifetime } = earlier;
      return lifetime;
    }
    return {
      ...(lease !== undefined && { lease: leaseIdOf(lease, ttlMs) }),
      ...(ttlMs !== undefined && { ttlMs }),
      ...(expiresAt !== undefined && { expiresAt }),
      ...(keepLease !== undefined && { keepLease }),
    };
  }

  /** A transaction may change a key only once, so a range delete must leave out later writes. */
  #deletesAround(span: Span): TxnStep[] {
    const gaps = [...this.#writes.keys()].filter((name) => contains(span, name)).sort();
    const starts = [span.from, ...gaps.map(after)];
    return [...gaps, span.to]
      .map((to, at) => ({ from: starts[at]!, to }))
      .filter(({ from, to }) => from < to)
      .map((part) => ({ kind: "delete", keys: selectionOf(part) }));
  }

  #isWritten(name: string): boolean {
    return this.#writes.has(name) || this.#cleared.some((span) => contains(span, name));
  }

  #checkOpen(): void {
    if (!this.#isOver) return;
    const message = "the transaction is over; await every call on tx before its function returns";
    throw new EngineError("INVALID_REQUEST", message);
  }
}
