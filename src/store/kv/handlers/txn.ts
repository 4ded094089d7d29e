import { countWork } from "../../../base/work.ts";
import type {
  RangeQuery,
  TxnCommand,
  TxnOperationResult,
  TxnResult,
} from "../../../wire/codec/kv-command.ts";
import type { PutCommand } from "../../../wire/codec/put-command.ts";
import { PastRecords } from "../history/past-records.ts";
import type { KvStore } from "../kv-store.ts";
import { refused } from "../leases/lease-store.ts";
import { type InParts, PART_KEYS } from "../parts.ts";
import { entryBytes, readRange } from "../query/read-range.ts";
import { planInParts, planRefusal, type TxnPlan } from "../txn/txn-plan.ts";
import type { WriteOutcome } from "../write-outcome.ts";
import { removeKey } from "./delete.ts";
import { keysInSpan, removeSpan } from "./delete-range.ts";
import { setKey } from "./put.ts";

/**
 * Executes one branch in order, in a single revision. All checks run before the first change, so a
 * refused transaction changes nothing.
 */
export function* txnInParts(store: KvStore, txn: TxnCommand): InParts<WriteOutcome> {
  const plan = yield* planInParts(store, txn);
  const refusal = planRefusal(store, plan, txn.unlimited);
  if (refusal !== undefined) return refused(store, refusal);
  const execution = new TxnExecution(store);
  const detail = yield* execution.run(plan);
  store.commit();
  const { succeeded } = plan;
  return { succeeded, revision: store.revision, existed: execution.existed, detail };
}

/** Whether a transaction may change or compare so many keys that it should be applied in steps. */
export function isLargeTxn(txn: TxnCommand, store: KvStore): boolean {
  const extent = { keys: 0, comparesRanges: false };
  measure(store, txn, extent);
  if (extent.keys >= PART_KEYS) return true;
  return extent.comparesRanges && !planInParts(store, txn).next().done;
}

interface Extent {
  /** An estimate of the keys that the transaction touches. Counting stops at `PART_KEYS`. */
  keys: number;
  /** Whether a compare may have to visit every key of a range. A count does not. */
  comparesRanges: boolean;
}

function measure(store: KvStore, txn: TxnCommand, extent: Extent): void {
  extent.keys += txn.compares.length;
  for (const { rangeEnd, target } of txn.compares) {
    if (rangeEnd !== undefined && target !== "count") extent.comparesRanges = true;
  }
  for (const branch of [txn.success, txn.failure]) {
    for (const operation of branch) {
      if (extent.keys >= PART_KEYS) return;
      if (operation.kind === "txn") measure(store, operation, extent);
      else if (operation.kind === "deleteRange") extent.keys += keysInSpan(store, operation);
      else extent.keys += operation.kind === "range" && countsHistory(operation) ? PART_KEYS : 1;
    }
  }
}

/**
 * Counting a range at a past revision examines every event since then, so it takes a whole step.
 */
export function countsHistory({ revision, rangeEnd }: RangeQuery): boolean {
  return revision !== 0 && rangeEnd !== undefined;
}

class TxnExecution {
  /** Whether any put or delete found an existing key. */
  existed = false;
  readonly #store: KvStore;
  /** Remaining byte budget for range results. */
  #bytes = TXN_RESULT_BYTES_MAX;
  /** Keys processed in the current step. */
  #keys = 0;

  constructor(store: KvStore) {
    this.#store = store;
  }

  *run({ succeeded, operations }: TxnPlan): InParts<TxnResult & { readonly kind: "txn" }> {
    const results: TxnOperationResult[] = [];
    for (const operation of operations) {
      if (this.#keys >= PART_KEYS) {
        this.#keys = 0;
        yield;
      }
      this.#keys += 1;
      if (operation.kind === "txn") {
        results.push(yield* this.run(operation));
      } else if (operation.kind === "deleteRange") {
        const deleted =
          operation.rangeEnd === undefined
            ? removeKey(this.#store, operation.key)
            : yield* removeSpan(this.#store, operation);
        this.existed ||= deleted > 0;
        this.#keys += deleted % PART_KEYS;
        results.push({ kind: "deleted", deleted });
      } else {
        results.push(this.#execute(operation));
      }
    }
    countWork("applying commands", operations.length);
    return { kind: "txn", succeeded, results };
  }

  #execute(operation: PutCommand | RangeQuery): TxnOperationResult {
    const store = this.#store;
    if (operation.kind === "put") {
      const existed = setKey(store, operation);
      this.existed ||= existed;
      return { kind: "put" };
    }
    const { revision } = operation;
    const records =
      revision === 0 ? store.records : new PastRecords(store.records, store.history, revision);
    const read = revision === 0 ? store.nextRevision : revision;
    const { entries, count, more } = readRange(records, read, operation, this.#bytes);
    for (const entry of entries) this.#bytes -= entryBytes(entry);
    this.#keys += entries.length + (countsHistory(operation) ? PART_KEYS : 0);
    return { kind: "range", entries, count, more, revision: read };
  }
}

/**
 * Total size limit for one transaction's range results; anything beyond it is truncated and `more`
 * is set. It is a constant because it determines the results that replicas store for sessions.
 */
export const TXN_RESULT_BYTES_MAX = 1_048_576;
