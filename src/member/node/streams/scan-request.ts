import { ScalarType } from "@bufbuild/protobuf";
import { WireType } from "@bufbuild/protobuf/wire";
import { TXN_DEPTH_BOUND } from "../../../wire/codec/kv-txn-depth.ts";
import { Reader } from "../../../wire/codec/reader.ts";
import {
  ITEM_FIELDS_MAX,
  LimitError,
  REQUEST_FIELDS_MAX,
} from "../../../wire/codec/request-limits.ts";
import type { DescMessage } from "../../../wire/proto/index.ts";

type Field = DescMessage["fields"][number];

/** Maximum length of a string field (names, passwords, addresses). Keys and values are `bytes`. */
export const REQUEST_STRING_BYTES_MAX = 16 * 1024;

/** Maximum message nesting depth. Each nested etcd transaction takes two levels. */
export const REQUEST_DEPTH_MAX = 2 * TXN_DEPTH_BOUND + 2;

/** The value of `LimitError.what` when a request has too many list items. */
export const LIST_ITEMS = "list items";

/**
 * Scans an encoded request without allocating, so that the generated decoder only sees requests
 * that it can decode quickly. `itemsMax` limits the total number of list items.
 *
 * @throws LimitError for too many fields or items, excessive nesting, or an oversized string
 * @throws CodecError for malformed bytes
 */
export function scanRequest(schema: DescMessage, bytes: Uint8Array, itemsMax: number): void {
  new RequestScan(bytes, itemsMax).message(schema, 1);
}

class RequestScan {
  readonly #reader: Reader;
  readonly #itemsMax: number;
  #items = 0;

  constructor(bytes: Uint8Array, itemsMax: number) {
    this.#reader = new Reader(bytes);
    this.#reader.limitFields(REQUEST_FIELDS_MAX);
    this.#itemsMax = itemsMax;
  }

  message(schema: DescMessage, depth: number): void {
    const { name } = schema;
    if (depth > REQUEST_DEPTH_MAX) {
      throw new LimitError(name, "levels of nesting", REQUEST_DEPTH_MAX);
    }
    const reader = this.#reader;
    const fields = fieldsOf(schema);
    while (reader.hasMore()) {
      const tag = reader.tag(name);
      const field = fields.get(tag >>> 3);
      if (field === undefined) reader.skipUnknown(name, tag, false);
      else this.#field(field, tag, depth);
    }
  }

  #field(field: Field, tag: number, depth: number): void {
    const reader = this.#reader;
    const { name } = field;
    const isList = field.fieldKind === "list";
    if ((tag & 7) !== wireTypeOf(field)) {
      // Reject a wrong wire type. The generated decoder ignores wire types, so it could otherwise
      // parse fields that we did not count.
      if (isList && (tag & 7) === WireType.LengthDelimited) return this.#packed(name);
      reader.fail(name, `unexpected wire type ${tag & 7}`);
    }
    if (isList) this.#countItem(name);
    if (field.message !== undefined) {
      if (isList) reader.allowFields(ITEM_FIELDS_MAX);
      const outer = reader.enter(name);
      this.message(field.message, depth + 1);
      reader.leave(outer);
    } else if (field.scalar === ScalarType.STRING) {
      const length = reader.length(name);
      if (length > REQUEST_STRING_BYTES_MAX) {
        throw new LimitError(name, `bytes in "${name}"`, REQUEST_STRING_BYTES_MAX);
      }
      reader.position += length;
    } else {
      reader.skipUnknown(name, tag, false);
    }
  }

  /** Every packed list in the protocol holds varints. */
  #packed(name: string): void {
    const reader = this.#reader;
    const outer = reader.enter(name);
    while (reader.hasMore()) {
      this.#countItem(name);
      reader.uint32(name);
    }
    reader.leave(outer);
  }

  #countItem(name: string): void {
    if (++this.#items > this.#itemsMax) throw new LimitError(name, LIST_ITEMS, this.#itemsMax);
    this.#reader.allowFields(1);
  }
}

const fieldsByNumber = new WeakMap<DescMessage, ReadonlyMap<number, Field>>();

function fieldsOf(schema: DescMessage): ReadonlyMap<number, Field> {
  let fields = fieldsByNumber.get(schema);
  if (fields === undefined) {
    fields = new Map(schema.fields.map((field) => [field.number, field]));
    fieldsByNumber.set(schema, fields);
  }
  return fields;
}

function wireTypeOf({ message, scalar }: Field): WireType {
  if (message !== undefined) return WireType.LengthDelimited;
  switch (scalar) {
    case ScalarType.STRING:
    case ScalarType.BYTES:
      return WireType.LengthDelimited;
    case ScalarType.DOUBLE:
    case ScalarType.FIXED64:
    case ScalarType.SFIXED64:
      return WireType.Bit64;
    case ScalarType.FLOAT:
    case ScalarType.FIXED32:
    case ScalarType.SFIXED32:
      return WireType.Bit32;
    default:
      return WireType.Varint;
  }
}
