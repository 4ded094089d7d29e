import type { TxnCommand, TxnOperation } from "@d-engine/codec";
import { assertNever } from "@d-engine/core";
import type { KvLimits } from "../limits.js";
import { checkChanges } from "./check-changes.js";
import { checkPut } from "./check-put.js";
import { checkSpan, checkValue, refuse } from "./check-sizes.js";

/** Maximum nesting depth of transactions, which bounds recursion. */
export const TXN_DEPTH_MAX = 8;

/**
 * Rejects a transaction that is too large or too deep, has a part that exceeds a limit, or could
 * change a key twice (two puts, or a put and a delete, in branches that can both run). All changes
 * share one revision, in which a key can only have one state.
 */
export function checkTxn(txn: TxnCommand, limits: KvLimits): void {
  const counts: Counts = { operations: 0, compares: 0, puts: 0, changes: 0 };
  checkParts(txn, 1, counts, limits);
  if (counts.puts > 0 && counts.changes > 1) checkChanges(txn);
}

interface Counts {
  operations: number;
  compares: number;
  puts: number;
  /** Puts and deletes. */
  changes: number;
}

function checkParts(txn: TxnCommand, depth: number, counts: Counts, limits: KvLimits): void {
  if (depth > TXN_DEPTH_MAX) {
    refuse(`transactions are nested deeper than ${TXN_DEPTH_MAX}`);
  }
  const { txnOperationsMax } = limits;
  counts.operations += txn.success.length + txn.failure.length;
  counts.compares += txn.compares.length;
  checkTxnCount("operations", counts.operations, txnOperationsMax);
  checkTxnCount("compares", counts.compares, txnOperationsMax);
  for (const compare of txn.compares) {
    checkSpan(compare, limits);
    checkValue("value of a compare", compare.value.length, limits);
  }
  for (const operation of txn.success) checkOperation(operation, depth, counts, limits);
  for (const operation of txn.failure) checkOperation(operation, depth, counts, limits);
}

function checkOperation(
  operation: TxnOperation,
  depth: number,
  counts: Counts,
  limits: KvLimits,
): void {
  switch (operation.kind) {
    case "put":
      counts.puts += 1;
      counts.changes += 1;
      checkPut(operation, limits);
      return;
    case "deleteRange":
      counts.changes += 1;
      checkSpan(operation, limits);
      return;
    case "range":
      checkSpan(operation, limits);
      return;
    case "txn":
      checkParts(operation, depth + 1, counts, limits);
      return;
    default:
      assertNever(operation);
  }
}

export function checkTxnCount(what: string, count: number, txnOperationsMax: number): void {
  if (count <= txnOperationsMax) return;
  refuse(
    `the transaction has at least ${count} ${what}, including nested ones, more than ` +
      `txnOperationsMax = ${txnOperationsMax}`,
  );
}
