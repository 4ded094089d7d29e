import { explainImpossible } from "./explain.ts";
import { type HistoryOperation, isAcknowledgedWrite } from "./history.ts";
import { prepareKeyHistory } from "./key-history.ts";
import { searchKeyHistory } from "./key-search.ts";
import { checkRevisionOrder } from "./revision-order.ts";
import { checkStaleReads } from "./stale-reads.ts";

export interface LinearizabilityOptions {
  /** The most configurations to visit per key before reporting `undecided`. */
  readonly stepsMaxPerKey?: number;
  /** The minimum number of completed operations. Fewer yield `tooFew`. */
  readonly answeredMin?: number;
  /** The minimum number of acknowledged writes. Fewer yield `tooFew`. */
  readonly writesMin?: number;
  /** The minimum number of completed reads, not counting eventual ones. */
  readonly readsMin?: number;
}

/** The defaults of both the checker and its command line. */
export const LINEARIZABILITY_DEFAULTS: Required<LinearizabilityOptions> = Object.freeze({
  stepsMaxPerKey: 500_000,
  answeredMin: 1,
  writesMin: 0,
  readsMin: 0,
});

export interface HistoryCounts {
  readonly operations: number;
  readonly keys: number;
  readonly answered: number;
  readonly writes: number;
  readonly reads: number;
  readonly unknown: number;
  readonly failed: number;
}

/** `undecided` and `tooFew` are inconclusive, so do not treat them as success. */
export type HistoryVerdict = { readonly counts: HistoryCounts } & (
  | { readonly kind: "ok"; readonly steps: number }
  | { readonly kind: "violation"; readonly key: string | undefined; readonly explanation: string }
  | { readonly kind: "undecided"; readonly explanation: string }
  | { readonly kind: "tooFew"; readonly explanation: string }
);

/**
 * Checks a history of single-key operations: each key is linearizable, revisions follow real time
 * across keys, and eventual reads never go backward. A violation outranks an undecided key.
 */
export function checkHistory(
  operations: readonly HistoryOperation[],
  options: LinearizabilityOptions = {},
): HistoryVerdict {
  const limits = { ...LINEARIZABILITY_DEFAULTS, ...options };
  const keys = Map.groupBy(operations, ({ key }) => key);
  const counts = countOperations(operations, keys.size);
  const disorder = checkRevisionOrder(operations);
  if (disorder !== undefined) {
    return { kind: "violation", counts, key: undefined, explanation: disorder };
  }
  const undecided: string[] = [];
  let steps = 0;
  for (const [key, own] of keys) {
    const staleness = checkStaleReads(own);
    if (staleness !== undefined) {
      return { kind: "violation", counts, key, explanation: `key ${key}: ${staleness}` };
    }
    const prepared = prepareKeyHistory(key, own);
    const result = searchKeyHistory(prepared, limits.stepsMaxPerKey);
    steps += result.steps;
    if (result.kind === "impossible") {
      // Prefixes should take fewer steps, so cap the time spent on the explanation.
      const stepsMax = Math.min(limits.stepsMaxPerKey, 2 * result.steps + 1_000);
      const explanation = explainImpossible(key, own, result.furthest, stepsMax);
      return { kind: "violation", counts, key, explanation };
    }
    if (result.kind === "undecided") {
      const { ordered } = result.furthest;
      undecided.push(
        `key ${key}: gave up after ${result.steps - 1} configurations with ${ordered} of ` +
          `${prepared.answered.length} operations ordered; raise stepsMaxPerKey or use more keys`,
      );
    }
  }
  if (undecided.length > 0) return { kind: "undecided", counts, explanation: undecided.join("\n") };
  const tooFew = findShortage(counts, limits);
  if (tooFew !== undefined) return { kind: "tooFew", counts, explanation: tooFew };
  return { kind: "ok", counts, steps };
}

function findShortage(
  counts: HistoryCounts,
  limits: Required<LinearizabilityOptions>,
): string | undefined {
  const demands = [
    ["completed operations", counts.answered, limits.answeredMin],
    ["acknowledged writes", counts.writes, limits.writesMin],
    ["completed reads", counts.reads, limits.readsMin],
  ] as const;
  const short = demands.filter(([, have, need]) => have < need);
  if (short.length === 0) return undefined;
  return short.map(([what, have, need]) => `${have} ${what}, at least ${need} needed`).join("; ");
}

function countOperations(operations: readonly HistoryOperation[], keys: number): HistoryCounts {
  const count = (test: (operation: HistoryOperation) => boolean) =>
    operations.reduce((sum, operation) => sum + (test(operation) ? 1 : 0), 0);
  return {
    operations: operations.length,
    keys,
    answered: count(({ status }) => status === "ok"),
    writes: count(isAcknowledgedWrite),
    reads: count(({ op, status, stale }) => op === "get" && status === "ok" && stale !== true),
    unknown: count(({ status }) => status === "unknown"),
    failed: count(({ status }) => status === "fail"),
  };
}
