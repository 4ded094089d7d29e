import type { Compare, CompareResult, TxnCommand, TxnOperation, TxnResult } from "@d-engine/codec";
import { assertNever, EngineError } from "@d-engine/core";
import { isAnything, isBoolean, isNumber } from "../arguments/checks.js";
import { declareOptions } from "../arguments/declare-call.js";
import type { Bytes } from "../client-types.js";
import { type KeySelection, spanOf } from "../key-selection.js";
import { toBytes } from "../to-bytes.js";
import { type KeyRange, keyRangeOf, type RangeShape, rangeQuery, SHAPE_CHECKS } from "./range.js";
import { checkKeepLease, checkTtl, expiresAtOf, isTime } from "./ttl.js";

/** A comparison in a transaction condition. A plain value tests for equality. */
export type Test<Value> =
  | Value
  | { readonly equal: Value }
  | { readonly notEqual: Value }
  | { readonly greater: Value }
  | { readonly less: Value };

/**
 * A condition on one key, or on every key in a selection. For a missing key, all numeric fields are
 * 0 and every value comparison fails. `count` tests the number of selected keys instead.
 */
export type TxnCondition = { readonly key: KeySelection } & (
  | { readonly exists: boolean }
  | { readonly value: Test<Bytes> }
  | { readonly version: Test<number> }
  | { readonly createRevision: Test<number> }
  | { readonly modRevision: Test<number> }
  | { readonly lease: Test<number> }
  | { readonly count: Test<number> }
);

/** One operation of a transaction. */
export type TxnStep =
  | {
      readonly kind: "put";
      readonly key: Bytes;
      readonly value: Bytes;
      /** The id of the lease to attach the key to. */
      readonly lease?: number;
      /** The key's TTL in milliseconds. Cannot be combined with `lease`. */
      readonly ttlMs?: number;
      /** The wall-clock time at which the key expires. See `PutOptions.expiresAt`. */
      readonly expiresAt?: Date | number;
      /**
       * Keeps the key's current lease or TTL. Cannot be combined with `lease` or `ttlMs`. If the
       * key does not exist, the whole transaction fails with `KEY_NOT_FOUND`, so guard the put with
       * an `exists` condition.
       */
      readonly keepLease?: boolean;
    }
  | { readonly kind: "delete"; readonly keys: KeySelection }
  | ({ readonly kind: "range"; readonly keys: KeySelection } & RangeShape)
  | ({ readonly kind: "txn" } & TxnParts);

type StepOf<Kind extends TxnStep["kind"]> = Extract<TxnStep, { readonly kind: Kind }>;

const checkPutStep = declareOptions<StepOf<"put">>("a put in a transaction", {
  kind: isAnything,
  key: isAnything,
  value: isAnything,
  lease: isNumber,
  ttlMs: isNumber,
  expiresAt: isTime,
  keepLease: isBoolean,
});
const checkRangeStep = declareOptions<StepOf<"range">>("a range in a transaction", {
  ...SHAPE_CHECKS,
  kind: isAnything,
  keys: isAnything,
});

/** The conditions and the two branches of a transaction. @internal */
export interface TxnParts {
  readonly if?: readonly TxnCondition[];
  readonly then?: readonly TxnStep[];
  readonly else?: readonly TxnStep[];
}

/** The result of one step. */
export type TxnStepResult =
  | { readonly kind: "put" }
  | { readonly kind: "delete"; readonly deleted: number }
  | ({ readonly kind: "range" } & KeyRange)
  | ({ readonly kind: "txn" } & TxnBranch);

/** Which branch of a transaction ran, and the results of its steps in order. */
export interface TxnBranch {
  /** True if all conditions held and the `then` steps ran; false if the `else` steps ran. */
  readonly succeeded: boolean;
  readonly results: readonly TxnStepResult[];
}

/** @throws EngineError `INVALID_REQUEST` for the first invalid condition or step */
export function txnCommand(parts: TxnParts, dateShiftMs = 0): TxnCommand {
  const convert = (step: TxnStep, at: number) => operationOf(step, at, dateShiftMs);
  return {
    kind: "txn",
    compares: (parts.if ?? []).map(compareOf),
    success: (parts.then ?? []).map(convert),
    failure: (parts.else ?? []).map(convert),
  };
}

export function txnBranchOf({ succeeded, results }: TxnResult): TxnBranch {
  return {
    succeeded,
    results: results.map((result): TxnStepResult => {
      switch (result.kind) {
        case "put":
          return { kind: "put" };
        case "deleted":
          return { kind: "delete", deleted: result.deleted };
        case "range":
          return { kind: "range", ...keyRangeOf(result) };
        case "txn":
          return { kind: "txn", ...txnBranchOf(result) };
        default:
          return assertNever(result);
      }
    }),
  };
}

const noValue = new Uint8Array(0);
const targets = ["value", "version", "createRevision", "modRevision", "lease", "count"] as const;

function compareOf(condition: TxnCondition, at: number): Compare {
  const where = `condition ${at + 1}`;
  if (typeof condition !== "object" || condition === null)
    throw invalidTxn(where, "must be an object");
  const span = spanOf(condition.key);
  const given = Object.entries(condition).filter(([name, test]) => {
    return name !== "key" && test !== undefined;
  });
  const [name, test] = given[0] ?? [];
  if (given.length !== 1) throw invalidTxn(where, "must test exactly one property of its key");
  if (name === "exists") {
    const result = test === true ? "notEqual" : "equal";
    return { ...span, target: "createRevision", result, number: 0, value: noValue };
  }
  const target = targets.find((one) => one === name);
  if (target === undefined) throw invalidTxn(where, `cannot test ${name}`);
  return { ...span, target, ...operandOf(target, test, where) };
}

const results: readonly CompareResult[] = ["equal", "notEqual", "greater", "less"];

function operandOf(
  target: Compare["target"],
  test: unknown,
  where: string,
): Pick<Compare, "result" | "number" | "value"> {
  const isPlain = typeof test !== "object" || test === null || test instanceof Uint8Array;
  const [name, operand] = isPlain ? ["equal", test] : (Object.entries(test)[0] ?? []);
  const result = results.find((one) => one === name);
  if (result === undefined)
    throw invalidTxn(where, `must compare with one of ${results.join(", ")}, got ${name}`);
  if (target === "value") {
    return { result, number: 0, value: copyOf(operand as Bytes, `${where}: value`) };
  }
  if (Number.isSafeInteger(operand) && Number(operand) >= 0) {
    return { result, number: Number(operand), value: noValue };
  }
  throw invalidTxn(where, `must compare ${target} with a non-negative integer, got ${operand}`);
}

function operationOf(step: TxnStep, at: number, dateShiftMs: number): TxnOperation {
  switch (step?.kind) {
    case "put": {
      checkPutStep(step);
      const { key, value, lease = 0 } = step;
      const expiresAtMs = expiresAtOf(step, dateShiftMs);
      return {
        kind: "put",
        key: copyOf(key, "key"),
        value: copyOf(value, "value"),
        lease,
        ttlMs: checkTtl(step.ttlMs) ?? 0,
        ...(checkKeepLease(step) && { keepLease: true }),
        ...(expiresAtMs !== undefined && { expiresAtMs }),
      };
    }
    case "delete":
      return { kind: "deleteRange", ...spanOf(step.keys) };
    case "range":
      checkRangeStep(step);
      return rangeQuery(step.keys, { ...step, revision: undefined } as RangeShape);
    case "txn":
      return txnCommand(step, dateShiftMs);
    default:
      // Awaiting a builder also ends up here, because `await` calls `then` with callbacks.
      throw invalidTxn(
        `step ${at + 1}`,
        "must be a put, delete, range or txn; did you forget to call commit()?",
      );
  }
}

function copyOf(bytes: Bytes, what: string): Uint8Array {
  return new Uint8Array(toBytes(bytes, what));
}

function invalidTxn(where: string, what: string): EngineError {
  return new EngineError("INVALID_REQUEST", `a transaction's ${where} ${what}`);
}
