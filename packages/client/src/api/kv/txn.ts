import { EngineError } from "@d-engine/core";
import { declareOptions } from "../arguments/declare-call.js";
import { CALL_CHECKS, type CallOptions } from "../client-types.js";
import type { KvPort } from "./kv-port.js";
import {
  type TxnBranch,
  type TxnCondition,
  type TxnParts,
  type TxnStep,
  txnBranchOf,
  txnCommand,
} from "./txn-steps.js";

const checkCommit = declareOptions<CallOptions>("commit", CALL_CHECKS);

/** The result of a transaction. */
export interface TxnResult extends TxnBranch {
  /** The store revision after the transaction. All of its changes share one revision. */
  readonly revision: number;
}

/**
 * An immutable transaction builder. Each method returns a new builder, and nothing is sent until
 * `commit`. The transaction is applied atomically.
 *
 * @example
 * const { succeeded } = await client
 *   .txn()
 *   .if({ key: "config/owner", value: "me" })
 *   .then({ kind: "put", key: "config/rate", value: "200" })
 *   .else({ kind: "range", keys: "config/owner" })
 *   .commit();
 */
export class Txn {
  readonly #port: KvPort;
  readonly #parts: Required<TxnParts>;

  constructor(port: KvPort, parts: TxnParts = {}) {
    this.#port = port;
    // biome-ignore lint/suspicious/noThenProperty: plain data, named after the transaction branch
    this.#parts = { if: parts.if ?? [], then: parts.then ?? [], else: parts.else ?? [] };
  }

  /** Adds conditions. All conditions must hold. */
  if(...conditions: readonly TxnCondition[]): Txn {
    return this.#with({ if: [...this.#parts.if, ...conditions] });
  }

  /** Adds steps that run if all conditions hold. */
  // biome-ignore lint/suspicious/noThenProperty: matches the transaction API of etcd
  then(...steps: readonly TxnStep[]): Txn {
    // biome-ignore lint/suspicious/noThenProperty: plain data, named after the transaction branch
    return this.#with({ then: [...this.#parts.then, ...steps] });
  }

  /** Adds steps that run if a condition does not hold. */
  else(...steps: readonly TxnStep[]): Txn {
    return this.#with({ else: [...this.#parts.else, ...steps] });
  }

  /** Runs the transaction as one write. Resolves once it is durable on a majority and applied. */
  async commit(options?: CallOptions): Promise<TxnResult> {
    checkCommit(options);
    const command = txnCommand(this.#parts, this.#port.dateShiftMs);
    const { revision, detail } = await this.#port.execute(command, options);
    if (detail?.kind === "txn") return { ...txnBranchOf(detail), revision };
    throw new EngineError("INVALID_RESPONSE", "transaction response has no result", {
      outcome: "unknown",
    });
  }

  #with(parts: TxnParts): Txn {
    const next = new Txn(this.#port, { ...this.#parts, ...parts });
    // Validate early, so that errors point at the caller.
    txnCommand(parts, this.#port.dateShiftMs);
    return next;
  }
}
