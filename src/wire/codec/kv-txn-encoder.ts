import { assertNever } from "../../base/invariant.ts";
import { presentAliasSize, writePresentAlias } from "./alias.ts";
import { CodecError } from "./codec-error.ts";
import {
  bytesFieldSize,
  optionalBytesSize,
  writeBytesField,
  writeOptionalBytes,
} from "./fields.ts";
import type {
  Compare,
  CompareResult,
  DeleteRangeCommand,
  TxnCommand,
  TxnOperation,
} from "./kv-command.ts";
import { rangeSize, writeRange } from "./kv-range.ts";
import { TXN_DEPTH_BOUND } from "./kv-txn-depth.ts";
import { type LeasePutCommand, putSize, writePut } from "./put-command.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import type { Writer } from "./writer.ts";

/** Encodes `d_engine.kv.v1.Txn` and its parts. Throws `CodecError` for unencodable values. */

/** `depth` is the nesting level, 1 for the outermost transaction. */
export function txnSize(txn: TxnCommand, depth: number): number {
  if (depth > TXN_DEPTH_BOUND) {
    throw new CodecError("Txn", `transactions nested deeper than ${TXN_DEPTH_BOUND}`);
  }
  let size = unlimitedSize(txn);
  for (const compare of txn.compares) size += delimitedSize(compareSize(compare));
  for (const operation of txn.success) size += delimitedSize(operationSize(operation, depth));
  for (const operation of txn.failure) size += delimitedSize(operationSize(operation, depth));
  return size;
}

/** Writes exactly `txnSize(txn, 1)` bytes. That call also checks the depth. */
export function writeTxn(writer: Writer, txn: TxnCommand): void {
  for (const compare of txn.compares) {
    const item = writer.open(0x0a);
    writeCompare(writer, compare);
    writer.close(item);
  }
  for (const operation of txn.success) writeOperation(writer, 0x12, operation);
  for (const operation of txn.failure) writeOperation(writer, 0x1a, operation);
  writeUnlimited(writer, 0x20, txn);
}

export function deleteRangeSize(range: DeleteRangeCommand): number {
  return bytesFieldSize(range.key) + optionalBytesSize(range.rangeEnd) + unlimitedSize(range);
}

export function writeDeleteRange(writer: Writer, range: DeleteRangeCommand): void {
  writeBytesField(writer, 0x0a, range.key);
  writeOptionalBytes(writer, 0x12, range.rangeEnd);
  writeUnlimited(writer, 0x18, range);
}

function unlimitedSize({ unlimited }: TxnCommand | DeleteRangeCommand): number {
  return unlimited === undefined ? 0 : 2;
}

/** The field has presence, because older builds cannot decode it even if it is false. */
function writeUnlimited(
  writer: Writer,
  tag: number,
  command: TxnCommand | DeleteRangeCommand,
): void {
  if (command.unlimited === undefined) return;
  writer.byte(tag);
  writer.byte(Number(command.unlimited));
}

/** Compare targets, indexed by their `Compare.Target` value. */
export const compareTargets: readonly Compare["target"][] = [
  "version",
  "createRevision",
  "modRevision",
  "value",
  "lease",
  "count",
];

/** Compare operators, indexed by their `Compare.Result` value. */
export const compareResults: readonly CompareResult[] = ["equal", "greater", "less", "notEqual"];

function compareSize(compare: Compare): number {
  return (
    uintFieldSize(numberOf(compareTargets, compare.target, "Compare.target")) +
    uintFieldSize(numberOf(compareResults, compare.result, "Compare.result")) +
    bytesFieldSize(compare.key) +
    optionalBytesSize(compare.rangeEnd) +
    uintFieldSize(compare.number) +
    bytesFieldSize(compare.value) +
    (compare.alias === undefined ? 0 : presentAliasSize)
  );
}

function writeCompare(writer: Writer, compare: Compare): void {
  const target = numberOf(compareTargets, compare.target, "Compare.target");
  writer.uint64Field(0x08, target, "Compare.target");
  const result = numberOf(compareResults, compare.result, "Compare.result");
  writer.uint64Field(0x10, result, "Compare.result");
  writeBytesField(writer, 0x1a, compare.key);
  writeOptionalBytes(writer, 0x22, compare.rangeEnd);
  writer.uint64Field(0x28, compare.number, "Compare.number");
  writeBytesField(writer, 0x32, compare.value);
  if (compare.alias !== undefined) writePresentAlias(writer, 0x39, compare.alias);
}

function numberOf(names: readonly string[], name: string, field: string): number {
  const number = names.indexOf(name);
  if (number < 0) throw new CodecError(field, `unknown value ${JSON.stringify(name)}`);
  return number;
}

type GivenOperation = TxnOperation | LeasePutCommand;

const operationTags: Readonly<Record<GivenOperation["kind"], number>> = {
  put: 0x0a,
  leasePut: 0x0a,
  deleteRange: 0x12,
  range: 0x1a,
  txn: 0x22,
};

function operationSize(operation: GivenOperation, depth: number): number {
  return delimitedSize(memberSize(operation, depth));
}

function memberSize(operation: GivenOperation, depth: number): number {
  switch (operation.kind) {
    case "put":
    case "leasePut":
      return putSize(operation);
    case "deleteRange":
      return deleteRangeSize(operation);
    case "range":
      return rangeSize(operation);
    case "txn":
      return txnSize(operation, depth + 1);
    default:
      return assertNever(operation);
  }
}

function writeOperation(writer: Writer, tag: number, operation: GivenOperation): void {
  const item = writer.open(tag);
  const member = writer.open(operationTags[operation.kind]);
  switch (operation.kind) {
    case "put":
    case "leasePut":
      writePut(writer, operation);
      break;
    case "deleteRange":
      writeDeleteRange(writer, operation);
      break;
    case "range":
      writeRange(writer, operation);
      break;
    case "txn":
      writeTxn(writer, operation);
      break;
    default:
      assertNever(operation);
  }
  writer.close(member);
  writer.close(item);
}
