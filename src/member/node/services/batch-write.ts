/**
 * The `Batch` write of d-engine for Rust, which is field 4 of `WriteCommand`:
 *
 *     message Batch { repeated Operation operations = 1; }
 *     message Operation { oneof operation { Insert insert = 1; Delete delete = 2; } }
 *
 * It enters the log as a transaction, which members of every version can apply.
 */

import { EngineError } from "../../../base/errors.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { TxnOperation } from "../../../wire/codec/kv-command.ts";
import { Reader } from "../../../wire/codec/reader.ts";
import { REQUEST_FIELDS_MAX } from "../../../wire/codec/request-limits.ts";
import type { Slab } from "../../../wire/codec/slab.ts";
import { decodeWriteCommand } from "../../../wire/codec/write-command-decoder.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";

const batchTag = 0x22;
const operationTag = 0x0a;
const insertTag = 0x0a;
const deleteTag = 0x12;

export function isBatch(command: Uint8Array): boolean {
  return command[0] === batchTag;
}

/** @throws EngineError `INVALID_REQUEST` unless the batch has only inserts and deletes */
export function transactionOf(slab: Slab, batch: Uint8Array): Uint8Array {
  // A transaction may change a key only once, so the last operation on a key replaces the others.
  const byKey = new Map<string, TxnOperation>();
  try {
    for (const part of fieldsOf(batch, batchTag)) {
      for (const operation of fieldsOf(part, operationTag).map(operationOf))
        byKey.set(keyToString(operation.key), operation);
    }
  } catch (cause) {
    throw cause instanceof CodecError ? invalid(cause.message, cause) : cause;
  }
  const success = [...byKey.values()];
  return encodeKvWrite(slab, { kind: "txn", compares: [], success, failure: [] });
}

function fieldsOf(bytes: Uint8Array, expectedTag: number): Uint8Array[] {
  const reader = new Reader(bytes);
  reader.limitFields(REQUEST_FIELDS_MAX);
  const fields: Uint8Array[] = [];
  while (reader.hasMore()) {
    const tag = reader.tag("Batch");
    if (tag !== expectedTag) throw invalid(`field ${tag >>> 3} is not known`);
    fields.push(reader.byteField("Batch"));
  }
  return fields;
}

function operationOf(bytes: Uint8Array): TxnOperation & { readonly key: Uint8Array } {
  const tag = bytes[0] === deleteTag ? deleteTag : insertTag;
  const command = fieldsOf(bytes, tag).length > 0 ? decodeWriteCommand(bytes) : undefined;
  if (command?.kind === "put") return command;
  if (command?.kind !== "delete") throw invalid("an operation is empty");
  return { kind: "deleteRange", key: command.key, rangeEnd: undefined };
}

function invalid(why: string, cause?: unknown): EngineError {
  return new EngineError("INVALID_REQUEST", `the batch cannot be read: ${why}`, { cause });
}
