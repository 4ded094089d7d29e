import {
  compareInstants,
  describeOperation,
  type HistoryOperation,
  type Instant,
} from "./history.ts";
import { prepareKeyHistory } from "./key-history.ts";
import { type Furthest, searchKeyHistory } from "./key-search.ts";

/** How many operations to show before the first impossible result. */
const shownMax = 16;

/** Explains a non-linearizable key: its earliest impossible result and the operations around it. */
export function explainImpossible(
  key: string,
  operations: readonly HistoryOperation[],
  found: Furthest,
  stepsMax: number,
): string {
  const { cut, furthest } = shortestImpossible(key, operations, found, stepsMax);
  const last = operations.find((operation) => operation.return === cut && isJudged(operation))!;
  const before = operations
    .filter((operation) => operation !== last && operation.status !== "fail" && !operation.stale)
    .filter((operation) => compareInstants(operation.call, cut) <= 0)
    .sort((a, b) => compareInstants(endOf(a), endOf(b)));
  const related = before.filter((operation) => writes(operation, last.value));
  const shown = before.filter(
    (operation, index) => before.length - index <= shownMax || related.includes(operation),
  );
  return [
    `key ${key}: no order of its operations explains all results`,
    "first impossible result:",
    `  ${describeOperation(last)}`,
    `value of the key at that point, in the longest valid order: ${furthest.state}`,
    ...(furthest.stuck.length === 0 ? [] : ["operations that had to come next:"]),
    ...furthest.stuck.slice(0, shownMax).map(({ source }) => `  ${describeOperation(source)}`),
    `earlier operations (${before.length - shown.length} older ones omitted):`,
    ...shown.slice(-2 * shownMax).map((operation) => `  ${describeOperation(operation)}`),
  ].join("\n");
}

/**
 * Binary-searches for the shortest non-linearizable prefix. This works because every prefix of a
 * linearizable history is linearizable.
 */
function shortestImpossible(
  key: string,
  operations: readonly HistoryOperation[],
  found: Furthest,
  stepsMax: number,
): { readonly cut: Instant; readonly furthest: Furthest } {
  const returns = operations.filter(isJudged).map((operation) => operation.return!);
  returns.sort(compareInstants);
  let furthest = found;
  let low = 0;
  let high = returns.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    const prefix = prepareKeyHistory(key, cutAt(operations, returns[middle]!));
    const result = searchKeyHistory(prefix, stepsMax);
    if (result.kind === "impossible") {
      high = middle;
      furthest = result.furthest;
    } else low = middle + 1;
  }
  return { cut: returns[high]!, furthest };
}

/** The history as of `end`: later calls are dropped, and later results become unknown. */
function cutAt(operations: readonly HistoryOperation[], end: Instant): HistoryOperation[] {
  return operations
    .filter((operation) => compareInstants(operation.call, end) <= 0)
    .map((operation) =>
      operation.status === "ok" && compareInstants(operation.return!, end) > 0
        ? { ...operation, status: "unknown", return: undefined, done: undefined, rev: undefined }
        : operation,
    );
}

function isJudged(operation: HistoryOperation): boolean {
  return operation.status === "ok" && !operation.stale;
}

function writes(operation: HistoryOperation, value: string | undefined): boolean {
  if (value === undefined) return operation.op === "delete";
  return operation.op !== "get" && operation.value === value;
}

function endOf(operation: HistoryOperation): Instant {
  return operation.return ?? operation.call;
}
