import {
  checkRequest,
  DECODE_OPTIONS,
  decodeRequest,
} from "../../member/node/streams/decode-request.ts";
import type { InParts } from "../../store/kv/parts.ts";
import { Reader } from "../../wire/codec/reader.ts";
import {
  mergeFromBinary,
  type RequestOp,
  RequestOpSchema,
  type TxnRequest,
  TxnRequestSchema,
} from "../../wire/proto/etcd.ts";
import { create } from "../../wire/proto/index.ts";
import { refusal } from "../errors.ts";

/**
 * Number of bytes to decode per step, which takes the generated code a few milliseconds at worst.
 */
export const TXN_PART_BYTES = 4_096;

/**
 * Decodes a `TxnRequest`, incrementally if it is large. Nested transactions can have 10,000
 * operations and as many compares; decoding those in one step would delay heartbeats.
 *
 * @throws StatusError if there are more than `itemsMax` operations and compares; this is checked
 *   before any are decoded
 * @throws EngineError `INVALID_REQUEST`, like `decodeRequest`
 */
export function* decodeTxn(bytes: Uint8Array, itemsMax: number): InParts<TxnRequest> {
  const lists = { itemsMax, refusal: tooManyOperations };
  if (bytes.length <= TXN_PART_BYTES) return decodeRequest(TxnRequestSchema, bytes, lists);
  checkRequest(TxnRequestSchema, bytes, lists);
  const txn = create(TxnRequestSchema);
  yield* new TxnParts().readTxn(bytes, txn);
  return txn;
}

function tooManyOperations(): Error {
  return refusal("tooManyOperations");
}

const [successTag, failureTag, requestTxnTag] = [0x12, 0x1a, 0x22];

class TxnParts {
  /** Bytes decoded since the last yield. */
  #bytes = 0;

  *readTxn(bytes: Uint8Array, txn: TxnRequest): InParts<void> {
    for (const { tag, field } of fieldsOf(bytes)) {
      if (field.length > TXN_PART_BYTES && (tag === successTag || tag === failureTag)) {
        const operation = yield* this.#readOperation(payloadOf(field));
        (tag === successTag ? txn.success : txn.failure).push(operation);
      } else {
        mergeFromBinary(TxnRequestSchema, txn, field, DECODE_OPTIONS);
        if (this.#endsPart(field)) yield;
      }
    }
  }

  *#readOperation(bytes: Uint8Array): InParts<RequestOp> {
    const operation = create(RequestOpSchema);
    for (const { tag, field } of fieldsOf(bytes)) {
      if (tag === requestTxnTag) {
        const { request } = operation;
        const value = request.case === "requestTxn" ? request.value : create(TxnRequestSchema);
        operation.request = { case: "requestTxn", value };
        yield* this.readTxn(payloadOf(field), value);
      } else {
        mergeFromBinary(RequestOpSchema, operation, field, DECODE_OPTIONS);
        if (this.#endsPart(field)) yield;
      }
    }
    return operation;
  }

  #endsPart({ length }: Uint8Array): boolean {
    this.#bytes += length;
    if (this.#bytes < TXN_PART_BYTES) return false;
    this.#bytes = 0;
    return true;
  }
}

/** Yields each field of a message, including its tag. */
function* fieldsOf(bytes: Uint8Array): Generator<{ tag: number; field: Uint8Array }, void> {
  const reader = new Reader(bytes);
  while (reader.hasMore()) {
    const from = reader.position;
    const tag = reader.tag("TxnRequest");
    reader.skipUnknown("TxnRequest", tag, false);
    yield { tag, field: bytes.subarray(from, reader.position) };
  }
}

function payloadOf(field: Uint8Array): Uint8Array {
  const reader = new Reader(field);
  reader.tag("TxnRequest");
  return reader.byteField("TxnRequest");
}
