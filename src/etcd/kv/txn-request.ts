import { isEngineError } from "../../base/errors.ts";
import { checkChanges } from "../../store/kv/check/check-changes.ts";
import { TXN_DEPTH_MAX } from "../../store/kv/check/check-txn.ts";
import type { InParts } from "../../store/kv/parts.ts";
import type { KeySpan, TxnCommand, TxnOperation } from "../../wire/codec/kv-command.ts";
import { TXN_DEPTH_BOUND } from "../../wire/codec/kv-txn-depth.ts";
import type { RequestOp, TxnRequest } from "../../wire/proto/etcd.ts";
import { refusal } from "../errors.ts";
import { bounded } from "../numbers.ts";
import { compareOf } from "./compares.ts";
import { checkPut, putCommandOf } from "./put.ts";
import { checkRange } from "./range-query.ts";
import { spanOf } from "./spans.ts";

/**
 * Converts an etcd transaction to a native command. With `isLarge`, yields after each nested
 * transaction.
 *
 * @throws StatusError if etcd would reject the transaction
 */
export function* txnCommandOf(
  request: TxnRequest,
  txnOpsMax: number,
  isLarge: boolean,
): InParts<TxnCommand> {
  checkTxn(request, txnOpsMax);
  const depth = depthOf(request);
  if (depth > TXN_DEPTH_BOUND) throw refusal("tooManyOperations");
  const command = yield* commandOf(request, isLarge);
  try {
    checkChanges(command);
  } catch (error) {
    throw isEngineError(error, "INVALID_REQUEST") ? refusal("duplicateKey") : error;
  }
  if (isLarge) yield;
  return depth > TXN_DEPTH_MAX ? { ...command, unlimited: true } : command;
}

function depthOf({ success, failure }: TxnRequest): number {
  let inner = 0;
  for (const branch of [success, failure]) {
    for (const { request } of branch) {
      if (request.case === "requestTxn") inner = Math.max(inner, depthOf(request.value));
    }
  }
  return inner + 1;
}

/** Whether a transaction only reads and so needs no log entry. */
export function isReadOnly({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every(({ request }) => request.case === "requestRange");
}

/** Whether all of a transaction's reads are serializable and can be served from local state. */
export function isSerializable({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every(
    ({ request }) => request.case === "requestRange" && request.value.serializable,
  );
}

/** Returns the key ranges that a read-only transaction reads, in either branch. */
export function spansRead({ compares, success, failure }: TxnCommand): readonly KeySpan[] {
  const ranges = [...success, ...failure].filter((operation) => operation.kind === "range");
  return [...compares, ...ranges];
}

/** Returns the ranges whose previous values are requested, which the log does not record. */
export function spansShown({ success, failure }: TxnRequest): readonly KeySpan[] {
  return [...success, ...failure].flatMap(({ request }) => {
    if (request.case === "requestTxn") return spansShown(request.value);
    const isShown =
      (request.case === "requestPut" || request.case === "requestDeleteRange") &&
      request.value.prevKv;
    if (!isShown) return [];
    const { key } = request.value;
    return [request.case === "requestPut" ? { key, rangeEnd: undefined } : spanOf(request.value)];
  });
}

/** Returns the highest revision that any of the transaction's ranges asks for. */
export function newestRead({ success, failure }: TxnCommand): number {
  const revisions = [...success, ...failure].map((operation) => {
    if (operation.kind === "txn") return newestRead(operation);
    return operation.kind === "range" ? operation.revision : 0;
  });
  return revisions.reduce((newest, revision) => Math.max(newest, revision), 0);
}

function checkTxn({ compare, success, failure }: TxnRequest, left: number): void {
  const most = Math.max(compare.length, success.length, failure.length);
  if (most > left) throw refusal("tooManyOperations");
  if (compare.some(({ key }) => key.length === 0)) throw refusal("emptyKey");
  for (const operation of [...success, ...failure]) checkOperation(operation, left - most);
}

function checkOperation({ request }: RequestOp, left: number): void {
  switch (request.case) {
    case "requestRange":
      checkRange(request.value);
      return;
    case "requestPut":
      checkPut(request.value);
      return;
    case "requestDeleteRange":
      if (request.value.key.length === 0) throw refusal("emptyKey");
      return;
    case "requestTxn":
      checkTxn(request.value, left);
      return;
    default:
      throw refusal("keyNotFound");
  }
}

function* commandOf(
  { compare, success, failure }: TxnRequest,
  isLarge: boolean,
): InParts<TxnCommand> {
  const command = {
    kind: "txn",
    compares: compare.map(compareOf),
    success: yield* operationsOf(success, isLarge),
    failure: yield* operationsOf(failure, isLarge),
  } as const;
  if (isLarge) yield;
  return command;
}

function* operationsOf(branch: readonly RequestOp[], isLarge: boolean): InParts<TxnOperation[]> {
  const operations: TxnOperation[] = [];
  for (const { request } of branch) {
    const isInner = request.case === "requestTxn";
    operations.push(isInner ? yield* commandOf(request.value, isLarge) : operationOf(request));
  }
  return operations;
}

/** Converts one operation. Only a read's keys are logged; the responding node builds results. */
function operationOf(request: RequestOp["request"]): TxnOperation {
  switch (request.case) {
    case "requestRange":
      return {
        ...{ kind: "range", ...spanOf(request.value), limit: 0 },
        ...{ revision: bounded(request.value.revision), descending: false },
        ...{ keysOnly: false, countOnly: true },
      };
    case "requestPut":
      return putCommandOf(request.value);
    case "requestDeleteRange":
      return { kind: "deleteRange", ...spanOf(request.value) };
    default:
      throw refusal("keyNotFound");
  }
}
