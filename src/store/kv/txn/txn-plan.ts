import { keyToString } from "../../../wire/codec/key-string.ts";
import type { DeleteRangeCommand, RangeQuery, TxnCommand } from "../../../wire/codec/kv-command.ts";
import type { PutCommand } from "../../../wire/codec/put-command.ts";
import { deleteRefusal } from "../handlers/delete-range.ts";
import { keepRefusal } from "../handlers/put.ts";
import { revisionRefusal } from "../history/revision-refusals.ts";
import type { KvStore } from "../kv-store.ts";
import type { InParts } from "../parts.ts";
import type { WriteRefusal } from "../write-outcome.ts";
import {
  type CompareSource,
  type CompareWork,
  compareHolds,
  holdsAtOnce,
  startsNewStep,
} from "./compares.ts";

/** The operations that a transaction will run, once its compares are evaluated. */
export interface TxnPlan {
  readonly kind: "txn";
  readonly succeeded: boolean;
  readonly operations: readonly PlannedOperation[];
}

export type PlannedOperation = PutCommand | DeleteRangeCommand | RangeQuery | TxnPlan;

/**
 * Chooses the branches of a transaction and its nested transactions. As in etcd, all compares,
 * including nested ones, see the state before the first change. The whole plan is therefore known,
 * and can be rejected, before anything changes.
 * `store` must not change between the steps.
 */
export function* planInParts(
  store: CompareSource,
  txn: TxnCommand,
  work: CompareWork = { keys: 0 },
): InParts<TxnPlan> {
  let succeeded = true;
  for (const compare of txn.compares) {
    if (startsNewStep(work)) yield;
    succeeded = holdsAtOnce(store, compare) ?? (yield* compareHolds(store, compare, work));
    if (!succeeded) break;
  }
  const operations: PlannedOperation[] = [];
  for (const operation of succeeded ? txn.success : txn.failure) {
    operations.push(
      operation.kind === "txn" ? yield* planInParts(store, operation, work) : operation,
    );
  }
  return { kind: "txn", succeeded, operations };
}

/** Returns why the plan cannot run, or `undefined` if every operation will succeed. */
export function planRefusal(
  store: KvStore,
  plan: TxnPlan,
  isUnlimited = false,
): WriteRefusal | undefined {
  const spans: DeleteRangeCommand[] = [];
  const keysByLease = new Map<number, string[]>();
  let refusedPut: WriteRefusal | undefined;
  let refusedRange: WriteRefusal | undefined;
  forEachOperation(plan, (operation) => {
    if (operation.kind === "deleteRange") spans.push(operation);
    if (operation.kind === "range") refusedRange ??= revisionRefusal(store, operation.revision);
    if (operation.kind !== "put") return;
    refusedPut ??= keepRefusal(store, operation);
    const lease = store.leases.idOf(operation.lease ?? 0, operation.leaseAlias);
    if (lease === 0) return;
    const keys = keysByLease.get(lease) ?? [];
    keys.push(keyToString(operation.key));
    keysByLease.set(lease, keys);
  });
  if (refusedRange !== undefined) return refusedRange;
  if (refusedPut !== undefined) return refusedPut;
  for (const [lease, keys] of keysByLease) {
    const refusal = store.leases.attachRefusal(lease, keys);
    if (refusal !== undefined) return refusal;
  }
  return isUnlimited ? undefined : deleteRefusal(store, spans);
}

function forEachOperation(
  { operations }: TxnPlan,
  visit: (operation: Exclude<PlannedOperation, TxnPlan>) => void,
): void {
  for (const operation of operations) {
    if (operation.kind === "txn") forEachOperation(operation, visit);
    else visit(operation);
  }
}
