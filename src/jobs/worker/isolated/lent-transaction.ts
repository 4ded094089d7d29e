import type { Transaction, TransactionRange } from "../../../coordination/transact/transaction.ts";
import type { TxChange, TxRead } from "./protocol.ts";

/** Carries out what a runner does with its `RemoteTransaction`. */
export class LentTransaction {
  readonly #tx: Transaction;
  #refusal: { readonly error: unknown } | undefined;

  constructor(tx: Transaction) {
    this.#tx = tx;
  }

  /**
   * Once a change is refused, every call throws. The handler has continued as if the change had been
   * made, so the transaction must not commit, even if the handler catches the error of a read.
   */
  apply(changes: readonly TxChange[]): void {
    if (this.#refusal !== undefined) throw this.#refusal.error;
    try {
      for (const { method, args } of changes) Reflect.apply(this.#tx[method], this.#tx, args);
    } catch (error) {
      this.#refusal = { error };
      throw error;
    }
  }

  async read(changes: readonly TxChange[], method: TxRead, args: unknown[]): Promise<unknown> {
    this.apply(changes);
    const result: unknown = await Reflect.apply(this.#tx[method], this.#tx, args);
    if (method === "get" || method === "getString") return result;
    // Cloning a view for a thread would copy the whole buffer under it.
    const entries = (result as TransactionRange).entries.map(({ key, value }) => {
      return { key: new Uint8Array(key), value: new Uint8Array(value) };
    });
    return { entries };
  }
}
