import type { CallOptions } from "../../client/api/client-types.ts";
import type { Txn, TxnResult } from "../../client/api/kv/txn.ts";
import type { TxnCondition, TxnParts, TxnStep } from "../../client/api/kv/txn-steps.ts";

/** Commits transactions on behalf of a lock holder. */
export interface TxnGuard {
  /** Returns an empty client transaction. */
  begin(): Txn;
  /** @throws EngineError `LOCK_LOST` */
  commit(parts: TxnParts, options: CallOptions | undefined): Promise<TxnResult>;
}

/**
 * A transaction builder like `Txn` whose commit has no effect once the lock is lost. It is
 * immutable: each method returns a new builder, and nothing is sent until `commit`.
 *
 * @example
 * const { succeeded } = await lock
 *   .txn()
 *   .if({ key: "balance", value: "100" })
 *   .then({ kind: "put", key: "balance", value: "70" })
 *   .commit();
 */
export class HeldTxn {
  readonly #guard: TxnGuard;
  readonly #parts: TxnParts;

  constructor(guard: TxnGuard, parts: TxnParts = {}) {
    this.#guard = guard;
    this.#parts = parts;
  }

  /** Adds conditions. All conditions must hold for the `then` steps to run. */
  if(...conditions: readonly TxnCondition[]): HeldTxn {
    this.#guard.begin().if(...conditions);
    const { if: before = [] } = this.#parts;
    return new HeldTxn(this.#guard, { ...this.#parts, if: [...before, ...conditions] });
  }

  /** Adds steps to run if all conditions hold. */
  // biome-ignore lint/suspicious/noThenProperty: `then` is the transaction's success branch
  then(...steps: readonly TxnStep[]): HeldTxn {
    // Validate here too, so that awaiting a builder reports the missing `commit`.
    this.#guard.begin().then(...steps);
    const { then: before = [] } = this.#parts;
    // biome-ignore lint/suspicious/noThenProperty: `then` is the transaction's success branch
    return new HeldTxn(this.#guard, { ...this.#parts, then: [...before, ...steps] });
  }

  /** Adds steps to run if any condition fails. */
  else(...steps: readonly TxnStep[]): HeldTxn {
    this.#guard.begin().else(...steps);
    const { else: before = [] } = this.#parts;
    return new HeldTxn(this.#guard, { ...this.#parts, else: [...before, ...steps] });
  }

  /**
   * Commits the transaction in one round trip. Rejects like any other write, or with `LOCK_LOST` if
   * the lock is lost, in which case nothing was changed.
   */
  commit(options?: CallOptions): Promise<TxnResult> {
    return this.#guard.commit(this.#parts, options);
  }
}
