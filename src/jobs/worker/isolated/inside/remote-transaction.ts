import { EngineError } from "../../../../base/errors.ts";
import {
  checkNoOptions,
  hasOptions,
  rejectOptions,
} from "../../../../client/api/arguments/no-options.ts";
import type { Bytes } from "../../../../client/api/client-types.ts";
import type { KeySelection } from "../../../../client/api/key-selection.ts";
import { isLease, leaseIdOf } from "../../../../client/api/kv/lease.ts";
import { toBytes } from "../../../../client/api/to-bytes.ts";
import type {
  Transaction,
  TransactionPutOptions,
  TransactionRange,
  TransactionRangeOptions,
} from "../../../../coordination/transact/transaction.ts";
import { describeError } from "../../../api/job-errors.ts";
import type { Write } from "../../steps/attempt-port.ts";
import type { TxChange, TxRead } from "../protocol.ts";

type Read = (changes: TxChange[], method: TxRead, args: unknown[]) => Promise<unknown>;

/**
 * Stands in for a transaction of the worker. Changes travel with the next read or with the end of the
 * function, so that is when the store's refusal of one is thrown.
 */
export class RemoteTransaction implements Transaction {
  readonly #read: Read;
  readonly #changes: (TxChange | Promise<TxChange>)[] = [];
  /** The changes that were taken last. Chaining keeps the order while a value is being validated. */
  #taken: Promise<TxChange[]> = Promise.resolve([]);
  #isOver = false;

  private constructor(read: Read) {
    this.#read = read;
  }

  /** Calls the functions in turn, and returns the changes that no read has carried. */
  static async run(writes: readonly Write[], read: Read): Promise<TxChange[]> {
    const tx = new RemoteTransaction(read);
    try {
      for (const write of writes) await write(tx);
    } finally {
      tx.#isOver = true;
    }
    return await tx.#takeChanges();
  }

  get(key: Bytes, ...extra: []): Promise<Uint8Array | undefined> {
    if (hasOptions(extra)) return rejectOptions("get", extra);
    return this.#ask("get", [key]);
  }

  getString(key: Bytes, ...extra: []): Promise<string | undefined> {
    if (hasOptions(extra)) return rejectOptions("getString", extra);
    return this.#ask("getString", [key]);
  }

  range(selection: KeySelection, options?: TransactionRangeOptions): Promise<TransactionRange> {
    return this.#ask("range", [selection, options]);
  }

  scanPrefix(prefix: Bytes, ...extra: []): Promise<TransactionRange> {
    if (hasOptions(extra)) return rejectOptions("scanPrefix", extra);
    return this.#ask("scanPrefix", [prefix]);
  }

  put(key: Bytes, value: Bytes, options?: TransactionPutOptions): void {
    this.#changes.push(this.#putOf(key, value, options));
  }

  /** For `records(…).in(tx)`; see `Attempt.putWhenValid`. */
  putWhenValid(
    key: string,
    value: string,
    valid: Promise<string>,
    options?: TransactionPutOptions,
  ): Promise<void> {
    valid.catch(() => undefined);
    const { method, args } = this.#putOf(key, value, options);
    const change = valid.then((final) => ({ method, args: [args[0], final, args[2]] }));
    const done = change.then(() => undefined);
    done.catch(() => undefined);
    this.#changes.push(change);
    return done;
  }

  delete(key: Bytes, ...extra: []): void {
    checkNoOptions("delete", extra);
    this.#changes.push({ method: "delete", args: this.#copy("delete", [toBytes(key, "key")]) });
  }

  deleteRange(selection: KeySelection, ...extra: []): void {
    checkNoOptions("deleteRange", extra);
    this.#changes.push({ method: "deleteRange", args: this.#copy("deleteRange", [selection]) });
  }

  /** Queues call this. Their changes are objects that cannot leave the worker's thread. */
  attach(): never {
    const what = "a handler in a thread or process cannot pass its tx to a queue";
    throw new EngineError(
      "INVALID_REQUEST",
      `${what}; use job.child, or add in a step, with an id`,
    );
  }

  #putOf(key: Bytes, value: Bytes, options: TransactionPutOptions | undefined): TxChange {
    let plain = options;
    if (options?.lease) {
      isLease(options.lease, "tx.put", "lease");
      plain = { ...options, lease: leaseIdOf(options.lease, options.ttlMs) };
    }
    const args = this.#copy("put", [toBytes(key, "key"), toBytes(value, "value"), plain]);
    return { method: "put", args };
  }

  async #ask<Result>(method: TxRead, given: unknown[]): Promise<Result> {
    const args = this.#copy(method, given);
    return (await this.#read(await this.#takeChanges(), method, args)) as Result;
  }

  #takeChanges(): Promise<TxChange[]> {
    const changes = this.#changes.splice(0);
    this.#taken = this.#taken.then(() => Promise.all(changes));
    return this.#taken;
  }

  /** The caller may change its arguments before they are sent. */
  #copy(method: string, args: unknown[]): unknown[] {
    if (this.#isOver) {
      const message = "the transaction is over; await every call on tx before its function returns";
      throw new EngineError("INVALID_REQUEST", message);
    }
    try {
      return args.map((one) =>
        one instanceof Uint8Array ? new Uint8Array(one) : structuredClone(one),
      );
    } catch (cause) {
      const message = `tx.${method}: an argument is invalid: ${describeError(cause).message}`;
      throw new EngineError("INVALID_REQUEST", message, { cause });
    }
  }
}
