import type {
  Compare,
  DeleteRangeCommand,
  RangeQuery,
  TxnCommand,
} from "../../wire/codec/kv-command.ts";
import type { PutCommand } from "../../wire/codec/put-command.ts";
import { toName } from "../workload/call.ts";
import { keysIn } from "./twin-range.ts";
import { shownLease, type TwinRecord } from "./twin-record.ts";

/** The branches that a transaction and its nested ones take, decided before any writes. */
export interface TwinTxnPlan {
  readonly kind: "plan";
  readonly succeeded: boolean;
  readonly operations: readonly (PutCommand | DeleteRangeCommand | RangeQuery | TwinTxnPlan)[];
}

/** The state that compares read: the records and the leases' etcd ids. */
export interface TwinState {
  readonly records: ReadonlyMap<string, TwinRecord>;
  aliasOf(lease: number): bigint;
}

export function planTwinTxn(state: TwinState, txn: TxnCommand): TwinTxnPlan {
  const succeeded = txn.compares.every((compare) => holds(state, compare));
  const operations = (succeeded ? txn.success : txn.failure).map((operation) =>
    operation.kind === "txn" ? planTwinTxn(state, operation) : operation,
  );
  return { kind: "plan", succeeded, operations };
}

/** Whether the compare holds for every key in the span. An empty span acts as a missing key. */
function holds(state: TwinState, compare: Compare): boolean {
  const found = keysIn(state.records, compare);
  if (compare.target === "count") return fits(found.length - compare.number, compare.result);
  if (found.length === 0) return holdsOf(state, undefined, compare);
  return found.every((key) => holdsOf(state, state.records.get(key), compare));
}

function holdsOf(state: TwinState, record: TwinRecord | undefined, compare: Compare): boolean {
  const { target, result, alias } = compare;
  if (target === "lease" && alias !== undefined) {
    const held = state.aliasOf(record?.lease ?? 0);
    return fits(held === alias ? 0 : held < alias ? -1 : 1, result);
  }
  if (target === "value") {
    const wanted = toName(compare.value);
    if (record === undefined) return false;
    return fits(record.value === wanted ? 0 : record.value < wanted ? -1 : 1, result);
  }
  const numbers = {
    version: record?.version ?? 0,
    createRevision: record?.createRevision ?? 0,
    modRevision: record?.modRevision ?? 0,
    lease: shownLease(record?.lease ?? 0),
    count: record === undefined ? 0 : 1,
  };
  return fits(numbers[target] - compare.number, result);
}

function fits(order: number, result: Compare["result"]): boolean {
  const isOne = { equal: order === 0, notEqual: order !== 0, greater: order > 0, less: order < 0 };
  return isOne[result];
}
