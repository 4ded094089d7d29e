import { EngineError } from "../../../base/errors.ts";
import { type TurnClaim, withTurnClaim } from "../../../wire/codec/turn-claim.ts";
import { declareOptions } from "../arguments/declare-call.ts";
import { CALL_CHECKS, type CallOptions } from "../client-types.ts";
import { hasCutOffRange, hasRangeStep, rereadCutOffRanges } from "./cut-off-ranges.ts";
import type { KvPort } from "./kv-port.ts";
import {
  checkTxnParts,
  stepResultsOf,
  type TxnBranch,
  type TxnCondition,
  type TxnParts,
  type TxnStep,
  txnCommand,
  txnParts,
} from "./txn-steps.ts";

const checkCommit = declareOptions<CallOptions>("commit", CALL_CHECKS);

/** The result of a transaction. */
export interface TxnResult extends TxnBranch {
  /** The store revision after the transaction. All of its changes share one revision. */
  readonly revision: number;
  /** The transaction had a claim, has failed, and has waited for its turn. @internal */
  readonly retryNow?: true;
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
  #claim: TurnClaim | undefined;

  constructor(port: KvPort, parts: TxnParts = {}) {
    this.#port = port;
    this.#parts = txnParts(parts.if, parts.then, parts.else);
  }

  /** Adds conditions. All conditions must hold. */
  if(...conditions: readonly TxnCondition[]): Txn {
    return this.#with({ if: conditions });
  }

  /** Adds steps that run if all conditions hold. */
  // biome-ignore lint/suspicious/noThenProperty: matches the transaction API of etcd
  then(...steps: readonly TxnStep[]): Txn {
    return this.#with(txnParts([], steps));
  }

  /** Adds steps that run if a condition does not hold. */
  else(...steps: readonly TxnStep[]): Txn {
    return this.#with({ else: steps });
  }

  /** Runs the transaction as one write. Resolves once it is durable on a majority and applied. */
  async commit(options?: CallOptions): Promise<TxnResult> {
    checkCommit(options);
    const { outcome, reading } = this.#send(options);
    const { revision, detail } = await outcome;
    if (detail?.kind !== "txn") {
      throw new EngineError("INVALID_RESPONSE", "transaction response has no result", {
        outcome: "unknown",
      });
    }
    if (detail.retryNow) return { succeeded: false, results: [], revision, retryNow: true };
    const rereads =
      reading !== undefined && hasCutOffRange(reading, detail)
        ? await rereadCutOffRanges(this.#port, reading, { result: detail, revision }, options)
        : undefined;
    return { succeeded: detail.succeeded, results: stepResultsOf(detail, rereads), revision };
  }

  /**
   * Returns a transaction of `parts` on the same client. They are validated only by `commit`, which
   * saves callers that commit right away from converting them twice. With `claim`, the transaction
   * takes turns with others (rule: turns).
   * @internal
   */
  of(parts: TxnParts, claim?: TurnClaim): Txn {
    const txn = new Txn(this.#port, parts);
    txn.#claim = claim;
    return txn;
  }

  /** Returns the command only if it reads, because it holds a copy of each value that was given as text. */
  #send(options: CallOptions | undefined) {
    const plain = txnCommand(this.#parts, this.#port.dateShiftMs);
    const command = this.#claim === undefined ? plain : withTurnClaim(plain, this.#claim);
    // A transaction with a claim has read first.
    const bounds = this.#claim === undefined ? options : { ...options, mayBePassed: true };
    const outcome = this.#port.execute(command, bounds);
    return { outcome, reading: hasRangeStep(command) ? command : undefined };
  }

  #with(added: TxnParts): Txn {
    const parts = this.#parts;
    // Validate early, so that errors point at the caller.
    checkTxnParts(added, this.#port.dateShiftMs);
    return this.of(
      txnParts(
        joined(parts.if, added.if),
        joined(parts.then, added.then),
        joined(parts.else, added.else),
      ),
    );
  }
}

function joined<Part>(first: readonly Part[], added: readonly Part[] | undefined): readonly Part[] {
  if (added === undefined) return first;
  return first.length === 0 ? added : first.concat(added);
}
