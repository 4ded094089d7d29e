import { assertNever } from "../../../base/invariant.ts";
import type { TxnCommand, TxnOperation } from "../../../wire/codec/kv-command.ts";
import { TXN_DEPTH_BOUND } from "../../../wire/codec/kv-txn-depth.ts";
import { carriesTurnClaim } from "../../../wire/codec/turn-claim.ts";
import { KV_LIMITS_DEFAULTS, type KvLimits, originOf } from "../limits.ts";
import { checkChanges } from "./check-changes.ts";
import { checkPut } from "./check-put.ts";
import { checkSpan, checkValue, refuse } from "./check-sizes.ts";

/** Maximum nesting depth of transactions, unless they are `unlimited`. */
export const TXN_DEPTH_MAX = 8;

/**
 * Rejects a transaction that is too large or too deep, has a part that exceeds a limit, or could
 * change a key twice (two puts, or a put and a delete, in branches that can both run). All changes
 * share one revision, in which a key can only have one state.
 */
export function checkTxn(txn: TxnCommand, limits: KvLimits): void {
  const depthMax = txn.unlimited ? TXN_DEPTH_BOUND : TXN_DEPTH_MAX;
  const counts: Counts = { operations: 0, compares: 0, puts: 0, changes: [], levels: 0, depthMax };
  checkParts(txn, 1, counts, limits);
  if (counts.puts > 0 && mayOverlap(counts.changes)) checkChanges(txn);
}

type Change = Extract<TxnOperation, { kind: "put" | "deleteRange" }>;

/** Up to this many changes, comparing all pairs of keys is cheaper than sorting them. */
const pairedChangesMax = 12;

/** Returns false only if all the changes are to different single keys. */
function mayOverlap(changes: readonly Change[]): boolean {
  if (changes.length < 2) return false;
  if (changes.length > pairedChangesMax) return true;
  for (let at = 0; at < changes.length; at++) {
    const change = changes[at]!;
    if (change.kind === "deleteRange" && change.rangeEnd !== undefined) return true;
    for (let earlier = 0; earlier < at; earlier++) {
      const { key } = changes[earlier]!;
      if (key.length === change.key.length && Buffer.compare(key, change.key) === 0) return true;
    }
  }
  return false;
}

interface Counts {
  operations: number;
  compares: number;
  puts: number;
  readonly changes: Change[];
  /** The sum of the operations' depths. An operation is checked once for each level above it. */
  levels: number;
  readonly depthMax: number;
}

function checkParts(txn: TxnCommand, depth: number, counts: Counts, limits: KvLimits): void {
  if (depth > counts.depthMax) refuse(`transactions are nested deeper than ${counts.depthMax}`);
  const { txnOperationsMax } = limits;
  counts.operations += txn.success.length + txn.failure.length;
  counts.compares += txn.compares.length;
  checkTxnCount("operations", counts.operations, limits);
  checkTxnCount("compares", counts.compares, limits);
  counts.levels += depth * (txn.success.length + txn.failure.length);
  const levelsMax = TXN_DEPTH_MAX * Math.max(txnOperationsMax, KV_LIMITS_DEFAULTS.txnOperationsMax);
  if (counts.levels > levelsMax) {
    refuse(
      `the depths of the transaction's operations add up to more than ${levelsMax}; nest less, or raise txnOperationsMax`,
    );
  }
  for (const compare of txn.compares) {
    checkSpan(compare, limits);
    if (!carriesTurnClaim(compare)) checkValue("value of a compare", compare.value.length, limits);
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
      counts.changes.push(operation);
      checkPut(operation, limits);
      return;
    case "deleteRange":
      counts.changes.push(operation);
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

export function checkTxnCount(what: string, count: number, limits: KvLimits): void {
  const { txnOperationsMax } = limits;
  if (count <= txnOperationsMax) return;
  refuse(
    `the transaction has at least ${count} ${what}, including nested ones, more than ` +
      `txnOperationsMax = ${txnOperationsMax}${originOf(limits, "txnOperationsMax")}`,
  );
}
