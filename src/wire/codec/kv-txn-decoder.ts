import { assertNever } from "../../base/invariant.ts";
import { type Draft, noBytes } from "./draft.ts";
import type { Compare, DeleteRangeCommand, RangeQuery, TxnOperation } from "./kv-command.ts";
import { newRange, readRange } from "./kv-range.ts";
import { TXN_DEPTH_BOUND } from "./kv-txn-depth.ts";
import { compareResults, compareTargets } from "./kv-txn-encoder.ts";
import { newPut, type PutCommand, readPut } from "./put-command.ts";
import type { Reader } from "./reader.ts";
import { ITEM_FIELDS_MAX, LimitError } from "./request-limits.ts";
import { newerVersion, refuseUnknownField } from "./unknown-field.ts";
import { LENGTH_DELIMITED } from "./wire-type.ts";

export interface TxnDraft {
  readonly kind: "txn";
  readonly compares: Compare[];
  readonly success: TxnOperation[];
  readonly failure: TxnOperation[];
  unlimited?: boolean;
}

export function newTxn(): TxnDraft {
  return { kind: "txn", compares: [], success: [], failure: [] };
}

/** Counts the compares and operations of a client's transaction, including nested transactions. */
export class TxnCounts {
  readonly #max: number;
  #compares = 0;
  #operations = 0;

  /** `max` applies separately to operations and to compares. */
  constructor(max: number) {
    this.#max = max;
  }

  /** @throws LimitError if the count exceeds the maximum */
  add(isCompare: boolean): void {
    const count = isCompare ? ++this.#compares : ++this.#operations;
    if (count <= this.#max) return;
    throw new LimitError("Txn", isCompare ? "compares" : "operations", this.#max);
  }
}

/** `depth` is the nesting level, 1 for the outermost transaction. */
export function readTxn(reader: Reader, txn: TxnDraft, depth: number, counts?: TxnCounts): void {
  if (depth > TXN_DEPTH_BOUND)
    reader.fail("Txn", `transactions nested deeper than ${TXN_DEPTH_BOUND}`);
  while (reader.hasMore()) {
    const tag = reader.tag("Txn");
    if (tag === 0x20) {
      txn.unlimited = reader.flag("Txn.unlimited");
      continue;
    }
    if (tag !== 0x0a && tag !== 0x12 && tag !== 0x1a) {
      refuseUnknownField(reader, "Txn", tag, tag >>> 3 <= 4);
    }
    counts?.add(tag === 0x0a);
    reader.allowFields(ITEM_FIELDS_MAX);
    const outer = reader.enter("Txn");
    if (tag === 0x0a) txn.compares.push(readCompare(reader));
    else if (tag === 0x12) txn.success.push(readOperation(reader, depth, counts));
    else txn.failure.push(readOperation(reader, depth, counts));
    reader.leave(outer);
  }
}

export function newDeleteRange(): Draft<DeleteRangeCommand> {
  return { kind: "deleteRange", key: noBytes, rangeEnd: undefined };
}

export function readDeleteRange(reader: Reader, range: Draft<DeleteRangeCommand>): void {
  while (reader.hasMore()) {
    const tag = reader.tag("DeleteRange");
    if (tag === 0x0a) range.key = reader.byteField("DeleteRange.key");
    else if (tag === 0x12) range.rangeEnd = reader.byteField("DeleteRange.range_end");
    else if (tag === 0x18) range.unlimited = reader.flag("DeleteRange.unlimited");
    else refuseUnknownField(reader, "DeleteRange", tag, tag >>> 3 <= 3);
  }
}

function readCompare(reader: Reader): Compare {
  let target = 0;
  let result = 0;
  let key = noBytes;
  let rangeEnd: Uint8Array | undefined;
  let number = 0;
  let value = noBytes;
  let alias: bigint | undefined;
  while (reader.hasMore()) {
    const tag = reader.tag("Compare");
    if (tag === 0x08) target = reader.uint32("Compare.target");
    else if (tag === 0x10) result = reader.uint32("Compare.result");
    else if (tag === 0x1a) key = reader.byteField("Compare.key");
    else if (tag === 0x22) rangeEnd = reader.byteField("Compare.range_end");
    else if (tag === 0x28) number = reader.uint64("Compare.number");
    else if (tag === 0x32) value = reader.byteField("Compare.value");
    else if (tag === 0x39) alias = reader.signed64("Compare.alias");
    else refuseUnknownField(reader, "Compare", tag, tag >>> 3 <= 7);
  }
  const compare = {
    target: nameOf(compareTargets, target, "target"),
    result: nameOf(compareResults, result, "result"),
    key,
    rangeEnd,
    number,
    value,
  };
  return alias === undefined ? compare : { ...compare, alias };
}

function nameOf<Name>(names: readonly Name[], number: number, field: string): Name {
  const name = names[number];
  // An unknown enum value is as serious as an unknown field: it changes what the transaction does.
  if (name === undefined) throw newerVersion(`Compare has ${field} ${number}`);
  return name;
}

type OperationDraft = Draft<PutCommand> | Draft<DeleteRangeCommand> | Draft<RangeQuery> | TxnDraft;

/** Operation kinds in the field order of `TxnOperation.operation`, starting at field 1. */
const operationKinds: readonly TxnOperation["kind"][] = ["put", "deleteRange", "range", "txn"];

function readOperation(reader: Reader, depth: number, counts?: TxnCounts): TxnOperation {
  let operation: OperationDraft | undefined;
  while (reader.hasMore()) {
    const tag = reader.tag("TxnOperation");
    const kind = operationKinds[(tag >>> 3) - 1];
    if (kind === undefined || (tag & 7) !== LENGTH_DELIMITED) {
      refuseUnknownField(reader, "TxnOperation", tag, kind !== undefined);
    }
    if (operation?.kind !== kind) operation = newOperation(kind);
    const outer = reader.enter("TxnOperation.operation");
    readMember(reader, operation, depth, counts);
    reader.leave(outer);
  }
  return operation ?? reader.fail("TxnOperation", "missing operation");
}

function newOperation(kind: TxnOperation["kind"]): OperationDraft {
  switch (kind) {
    case "put":
      return newPut();
    case "deleteRange":
      return newDeleteRange();
    case "range":
      return newRange();
    case "txn":
      return newTxn();
    default:
      return assertNever(kind);
  }
}

function readMember(
  reader: Reader,
  operation: OperationDraft,
  depth: number,
  counts?: TxnCounts,
): void {
  switch (operation.kind) {
    case "put":
      readPut(reader, operation);
      return;
    case "deleteRange":
      readDeleteRange(reader, operation);
      return;
    case "range":
      readRange(reader, operation, refuseUnknownField);
      return;
    case "txn":
      readTxn(reader, operation, depth + 1, counts);
      return;
    default:
      assertNever(operation);
  }
}
