import { EngineError } from "../../../base/errors.ts";
import { assertNever } from "../../../base/invariant.ts";
import type {
  Compare,
  CompareResult,
  RangeResult,
  TxnCommand,
  TxnOperation,
  TxnOperationResult,
  TxnResult,
} from "../../../wire/codec/kv-command.ts";
import type { PutCommand } from "../../../wire/codec/put-command.ts";
import { briefCopy } from "../argument-bytes.ts";
import { isAnything, isBoolean, isNumber } from "../arguments/checks.ts";
import { declareOptions } from "../arguments/declare-call.ts";
import type { Bytes } from "../client-types.ts";
import { briefSpanOf, type KeySelection } from "../key-selection.ts";
import { toBytes } from "../to-bytes.ts";
import type { Rereads } from "./cut-off-ranges.ts";
import { type KeyRange, keyRangeOf, type RangeShape, SHAPE_CHECKS, shapedRange } from "./range.ts";
import { checkKeepLease, checkTtl, expiresAtOf, isTime } from "./ttl.ts";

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
const checkDeleteStep = declareOptions<StepOf<"delete">>("a delete in a transaction", {
  kind: isAnything,
  keys: isAnything,
});
const checkNestedStep = declareOptions<StepOf<"txn">>("a nested transaction", {
  kind: isAnything,
  if: isAnything,
  // biome-ignore lint/suspicious/noThenProperty: plain data, named after the transaction branch
  then: isAnything,
  else: isAnything,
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

/** Groups the parts of a transaction. @internal */
export function txnParts(
  conditions: readonly TxnCondition[] = [],
  success: readonly TxnStep[] = [],
  failure: readonly TxnStep[] = [],
): Required<TxnParts> {
  // biome-ignore lint/suspicious/noThenProperty: plain data, named after the transaction branch
  return { if: conditions, then: success, else: failure };
}

/**
 * The result of one step. A `range` step returns what `client.range` would: one page, with `more` set
 * if keys were left out. The store returns 1 MiB for all steps together, and `commit` fetches up to
 * 64 MiB more. If it cannot fetch any entry of a step whose keys exist, reading `entries` throws
 * `INVALID_RESPONSE`; the transaction was applied all the same.
 */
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

/**
 * The command refers to the caller's own value arrays, so it must be encoded at once.
 * @throws EngineError `INVALID_REQUEST` for the first invalid condition or step
 */
export function txnCommand(parts: TxnParts, dateShiftMs = 0): TxnCommand {
  return commandOf(parts, dateShiftMs, borrowedValue);
}

/** Throws like `txnCommand`, without encoding the values. */
export function checkTxnParts(parts: TxnParts, dateShiftMs = 0): void {
  commandOf(parts, dateShiftMs, checkedValue);
}

type ValueOf = (value: Bytes) => Uint8Array;

const borrowedValue: ValueOf = (value) =>
  typeof value === "string" ? briefCopy(value, "value") : toBytes(value, "value");

const checkedValue: ValueOf = (value) =>
  typeof value === "string" && value.isWellFormed() ? noValue : toBytes(value, "value");

function commandOf(parts: TxnParts, dateShiftMs: number, bytesOf: ValueOf): TxnCommand {
  const convert = (step: TxnStep, at: number) => operationOf(step, at, dateShiftMs, bytesOf);
  return {
    kind: "txn",
    compares: (parts.if ?? []).map(compareOf),
    success: (parts.then ?? []).map(convert),
    failure: (parts.else ?? []).map(convert),
  };
}

/** Converts the results of a branch's steps, copying their bytes. */
export function stepResultsOf({ results }: TxnResult, rereads?: Rereads): TxnStepResult[] {
  return results.map((result) => stepResultOf(result, rereads));
}

function stepResultOf(result: TxnOperationResult, rereads: Rereads | undefined): TxnStepResult {
  switch (result.kind) {
    case "put":
      return { kind: "put" };
    case "deleted":
      return { kind: "delete", deleted: result.deleted };
    case "range":
      return rangeResultOf(result, rereads?.get(result) ?? result);
    case "txn":
      return { kind: "txn", succeeded: result.succeeded, results: stepResultsOf(result, rereads) };
    default:
      return assertNever(result);
  }
}

function rangeResultOf(returned: RangeResult, whole: RangeResult | EngineError): TxnStepResult {
  const isUnreadable = whole instanceof EngineError;
  const { entries, count, more, revision } = keyRangeOf(isUnreadable ? returned : whole);
  if (!isUnreadable || entries.length > 0) return { kind: "range", entries, count, more, revision };
  return {
    kind: "range",
    // An empty list would be taken for missing keys.
    get entries(): never {
      throw whole;
    },
    count,
    more,
    revision,
  };
}

/** Whether the `entries` of a step's result can be read, for callers that can do without. @internal */
export function hasEntries(range: KeyRange): boolean {
  return !range.more || Object.getOwnPropertyDescriptor(range, "entries")?.get === undefined;
}

const noValue = new Uint8Array(0);
const targets = ["value", "version", "createRevision", "modRevision", "lease", "count"] as const;

function compareOf(condition: TxnCondition, at: number): Compare {
  if (typeof condition !== "object" || condition === null) {
    throw invalidCondition(at, "must be an object");
  }
  const { key, rangeEnd } = briefSpanOf(condition.key);
  const name = testedProperty(condition, at);
  const test: unknown = condition[name as keyof TxnCondition];
  if (name === "exists") {
    const result = test === true ? "notEqual" : "equal";
    return { key, rangeEnd, target: "createRevision", result, number: 0, value: noValue };
  }
  const target = targets.find((one) => one === name);
  if (target === undefined) throw invalidCondition(at, `cannot test ${name}`);
  const { result, operand } = comparisonOf(test, at);
  if (target === "value") {
    const value = briefCopy(operand as Bytes, `condition ${at + 1}: value`);
    return { key, rangeEnd, target, result, number: 0, value };
  }
  if (Number.isSafeInteger(operand) && Number(operand) >= 0) {
    return { key, rangeEnd, target, result, number: Number(operand), value: noValue };
  }
  throw invalidCondition(at, `must compare ${target} with a non-negative integer, got ${operand}`);
}

function testedProperty(condition: TxnCondition, at: number): string {
  const names = Object.keys(condition).filter((name) => {
    return name !== "key" && condition[name as keyof TxnCondition] !== undefined;
  });
  if (names.length === 1) return names[0]!;
  throw invalidCondition(
    at,
    `must test exactly one property of its key, got ${names.join(", ") || "none"}`,
  );
}

const results: readonly CompareResult[] = ["equal", "notEqual", "greater", "less"];

function comparisonOf(test: unknown, at: number): { result: CompareResult; operand: unknown } {
  const isPlain = typeof test !== "object" || test === null || test instanceof Uint8Array;
  if (isPlain) return { result: "equal", operand: test };
  const [name, other] = Object.keys(test);
  if (other !== undefined && test[other as keyof typeof test] !== undefined)
    throw invalidCondition(at, `must make one comparison, got ${name} and ${other}`);
  const result = results.find((one) => one === name);
  if (result !== undefined) return { result, operand: test[result as keyof typeof test] };
  throw invalidCondition(at, `must compare with one of ${results.join(", ")}, got ${name}`);
}

function operationOf(
  step: TxnStep,
  at: number,
  dateShiftMs: number,
  bytesOf: ValueOf,
): TxnOperation {
  switch (step?.kind) {
    case "put":
      return putOf(step, dateShiftMs, bytesOf);
    case "delete": {
      checkDeleteStep(step);
      const { key, rangeEnd } = briefSpanOf(step.keys);
      return { kind: "deleteRange", key, rangeEnd };
    }
    case "range":
      checkRangeStep(step);
      return shapedRange(step.keys, step);
    case "txn":
      checkNestedStep(step);
      return commandOf(step, dateShiftMs, bytesOf);
    default:
      // Awaiting a builder also ends up here, because `await` calls `then` with callbacks.
      throw invalidTxn(
        `step ${at + 1}`,
        "must be a put, delete, range or txn; did you forget to call commit()?",
      );
  }
}

function putOf(step: StepOf<"put">, dateShiftMs: number, bytesOf: ValueOf): PutCommand {
  checkPutStep(step);
  const { lease = 0 } = step;
  const expiresAtMs = expiresAtOf(step, dateShiftMs);
  const key = briefCopy(step.key, "key");
  const value = bytesOf(step.value);
  const ttlMs = checkTtl(step.ttlMs) ?? 0;
  if (checkKeepLease(step)) return { kind: "put", key, value, lease, ttlMs, keepLease: true };
  if (expiresAtMs === undefined) return { kind: "put", key, value, lease, ttlMs };
  return { kind: "put", key, value, lease, ttlMs, expiresAtMs };
}

function invalidCondition(at: number, what: string): EngineError {
  return invalidTxn(`condition ${at + 1}`, what);
}

function invalidTxn(where: string, what: string): EngineError {
  return new EngineError("INVALID_REQUEST", `a transaction's ${where} ${what}`);
}
