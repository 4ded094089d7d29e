import { assertNever } from "../../base/invariant.ts";
import { CodecError } from "./codec-error.ts";
import { encodeEnqueueResult } from "./enqueue-result.ts";
import type { ExchangeResult } from "./exchange.ts";
import { exchangeResultSize, writeExchangeResult } from "./exchange-result.ts";
import { flagSize, writeFlag, writeHeader } from "./fields.ts";
import type { CommandResult, TxnOperationResult, TxnResult } from "./kv-command.ts";
import { rangeResultSize, writeRangeResult } from "./kv-range-result-encoder.ts";
import { TXN_DEPTH_BOUND } from "./kv-txn-depth.ts";
import { Slab } from "./slab.ts";
import { delimitedSize, uintFieldSize, varintSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

/**
 * Encodes a `d_engine.kv.v1.CommandResult`. Throws `CodecError` for numbers that are not integers
 * from 0 to 2^53 - 1, and for transactions nested deeper than 8.
 */
export function encodeCommandResult(result: CommandResult | ExchangeResult): Uint8Array {
  const ready =
    keptEncodings.get(result) ?? (result.kind === "txn" ? encodeEnqueueResult(result) : undefined);
  if (ready !== undefined) return ready;
  const size = resultSize(result);
  return writeResult(
    result.kind === "exchange" ? responses.take(size) : new Uint8Array(size),
    result,
  );
}

/** The result of an exchange is dropped once it has been sent, so it can share its buffer. */
const responses = new Slab();

function writeResult(bytes: Uint8Array, result: CommandResult | ExchangeResult): Uint8Array {
  const writer = new Writer(bytes);
  switch (result.kind) {
    case "txn":
      writeTxnResult(writer, 0x0a, result);
      break;
    case "lease":
      writeHeader(writer, 0x12, uintFieldSize(result.id) + uintFieldSize(result.ttlMs));
      writer.uint64Field(0x08, result.id, "LeaseResult.id");
      writer.uint64Field(0x10, result.ttlMs, "LeaseResult.ttl_ms");
      break;
    case "deleted":
      writer.presentUint64Field(0x18, result.deleted, "CommandResult.deleted");
      break;
    case "exchange":
      writeHeader(writer, 0x22, exchangeResultSize(result));
      writeExchangeResult(writer, result);
      break;
    default:
      assertNever(result);
  }
  return writer.finish();
}

/**
 * Like `encodeCommandResult`, which from now on returns these same bytes for `result`. A session
 * stores them, and the response needs them too. Neither the result nor the bytes may change.
 */
export function keepCommandResult(result: CommandResult | ExchangeResult): Uint8Array {
  // A session keeps only a part of the result of an exchange.
  if (result.kind === "exchange") return writeResult(new Uint8Array(resultSize(result)), result);
  const encoded = encodeCommandResult(result);
  keptEncodings.set(result, encoded);
  return encoded;
}

const keptEncodings = new WeakMap<object, Uint8Array>();

function resultSize(result: CommandResult | ExchangeResult): number {
  switch (result.kind) {
    case "txn":
      return delimitedSize(txnResultSize(result, 1));
    case "lease":
      return delimitedSize(uintFieldSize(result.id) + uintFieldSize(result.ttlMs));
    case "deleted":
      return 1 + varintSize(result.deleted);
    case "exchange":
      return delimitedSize(exchangeResultSize(result));
    default:
      return assertNever(result);
  }
}

/** `depth` is the nesting level, 1 for the outermost transaction. */
function txnResultSize(txn: TxnResult, depth: number): number {
  if (depth > TXN_DEPTH_BOUND) {
    throw new CodecError("TxnResult", `transactions nested deeper than ${TXN_DEPTH_BOUND}`);
  }
  let size = flagSize(txn.succeeded) + (txn.retryNow ? 2 : 0);
  for (const result of txn.results) size += delimitedSize(operationResultSize(result, depth));
  return size;
}

function writeTxnResult(writer: Writer, tag: number, txn: TxnResult): void {
  const message = writer.open(tag);
  writeFlag(writer, 0x08, txn.succeeded);
  for (const result of txn.results) {
    const item = writer.open(0x12);
    writeOperationResult(writer, result);
    writer.close(item);
  }
  if (txn.retryNow) writeFlag(writer, 0x18, true);
  writer.close(message);
}

function operationResultSize(result: TxnOperationResult, depth: number): number {
  switch (result.kind) {
    case "put":
      return 2;
    case "deleted":
      return 1 + varintSize(result.deleted);
    case "range":
      return delimitedSize(rangeResultSize(result));
    case "txn":
      return delimitedSize(txnResultSize(result, depth + 1));
    default:
      return assertNever(result);
  }
}

function writeOperationResult(writer: Writer, result: TxnOperationResult): void {
  switch (result.kind) {
    case "put":
      writeFlag(writer, 0x08, true);
      return;
    case "deleted":
      writer.presentUint64Field(0x10, result.deleted, "TxnOperationResult.deleted");
      return;
    case "range": {
      const range = writer.open(0x1a);
      writeRangeResult(writer, result);
      writer.close(range);
      return;
    }
    case "txn":
      writeTxnResult(writer, 0x22, result);
      return;
    default:
      assertNever(result);
  }
}
