import { JsonScanner, LimitError, REQUEST_FIELDS_MAX, Writer } from "@d-engine/codec";
import { type InParts, KV_LIMITS_DEFAULTS } from "@d-engine/kv";
import { REQUEST_DEPTH_MAX, REQUEST_STRING_BYTES_MAX, StatusError } from "@d-engine/node";
import { type DescMessage, toBinary } from "@d-engine/proto";
import { fromJson, ScalarType, TxnRequestSchema } from "@d-engine/proto/etcd";
import { refusal } from "../errors.js";
import { beginNested, nestedSize } from "../wire/key-values.js";

type Json = Parameters<typeof fromJson>[1];
type Field = DescMessage["fields"][number];

/** Maximum messages per body. Matches the default limit of watches per connection. */
export const JSON_MESSAGES_MAX = 10_000;

/**
 * Maximum number of JSON objects per body. The largest transaction needs three objects, with 23
 * values in total, for each operation and its compare.
 */
const objectsMax = 4 * KV_LIMITS_DEFAULTS.txnOperationsMax;
const valuesMax = 30 * KV_LIMITS_DEFAULTS.txnOperationsMax;

/** Maximum number of values parsed in one step. Only lists of messages may have more. */
const pieceValuesMax = REQUEST_FIELDS_MAX;

/** Values to convert between yields (a few milliseconds). Every 256 bytes count as one value. */
const partValues = 2_000;
const partBytes = 256 * partValues;

/**
 * Converts a body's JSON messages to protobuf. Checks the whole body against the limits before
 * parsing, and converts large messages incrementally.
 *
 * @throws StatusError `INVALID_ARGUMENT`
 */
export function* readJsonRequests(schema: DescMessage, body: Uint8Array): InParts<Uint8Array[]> {
  const hasBom = body[0] === 0xef && body[1] === 0xbb && body[2] === 0xbf;
  const json = hasBom ? body.subarray(3) : body;
  try {
    checkCounts(schema, json);
    if (json.length > partBytes) yield;
    return yield* new JsonConversion(json).messages(schema);
  } catch (cause) {
    if (cause instanceof StatusError) throw cause;
    if (cause instanceof LimitError) throw tooMany(cause.max, cause.what);
    throw new StatusError("INVALID_ARGUMENT", (cause as Error).message);
  }
}

function checkCounts(schema: DescMessage, json: Uint8Array): void {
  const scanner = new JsonScanner(json);
  let values = 0;
  for (let messages = 1; scanner.peek() !== undefined; messages++) {
    if (messages > JSON_MESSAGES_MAX) throw tooMany(JSON_MESSAGES_MAX, "messages");
    values += scanner.skipValue(valuesMax - values);
    if (scanner.objects > objectsMax) {
      throw schema === TxnRequestSchema
        ? refusal("tooManyOperations")
        : tooMany(objectsMax, "objects");
    }
    if (values > valuesMax) throw tooMany(valuesMax, "values");
  }
}

class JsonConversion {
  readonly #json: Uint8Array;
  readonly #scanner: JsonScanner;
  /** Work done since the last yield. */
  #work = 0;

  constructor(json: Uint8Array) {
    this.#json = json;
    this.#scanner = new JsonScanner(json);
  }

  *messages(schema: DescMessage): InParts<Uint8Array[]> {
    const messages: Uint8Array[] = [];
    while (this.#scanner.peek() !== undefined) messages.push(yield* this.#message(schema, 1));
    return messages;
  }

  *#message(schema: DescMessage, depth: number): InParts<Uint8Array> {
    const scanner = this.#scanner;
    const from = scanner.position;
    const values = yield* this.#skip(pieceValuesMax);
    if (values <= pieceValuesMax) return yield* convert(schema, this.#textFrom(from));
    if (depth > REQUEST_DEPTH_MAX) throw tooMany(REQUEST_DEPTH_MAX, "levels of nesting");
    scanner.position = from;
    return yield* this.#members(schema, depth);
  }

  /**
   * Converts message-typed fields one by one and all other fields together. Concatenated protobuf
   * fields form a valid message.
   */
  *#members(schema: DescMessage, depth: number): InParts<Uint8Array> {
    const scanner = this.#scanner;
    const nested = new Map<Field, readonly Uint8Array[]>();
    const rest: string[] = [];
    let valuesLeft = pieceValuesMax;
    this.#expect("{");
    do {
      const from = scanner.position;
      valuesLeft -= yield* this.#skip(1);
      const field = fieldNamed(schema, JSON.parse(this.#textFrom(from)));
      this.#expect(":");
      if (field?.message !== undefined && scanner.isAt(field.fieldKind === "list" ? "[" : "{")) {
        nested.set(field, yield* this.#nested(field, field.message, depth + 1));
      } else {
        valuesLeft -= yield* this.#skip(valuesLeft);
        rest.push(this.#textFrom(from));
      }
      if (valuesLeft < 0) throw tooMany(pieceValuesMax, `values in one ${schema.name}`);
    } while (scanner.take(","));
    this.#expect("}");
    return joined(yield* convert(schema, `{${rest.join()}}`), nested);
  }

  *#nested(field: Field, schema: DescMessage, depth: number): InParts<Uint8Array[]> {
    if (field.fieldKind !== "list") return [yield* this.#message(schema, depth)];
    const items: Uint8Array[] = [];
    this.#expect("[");
    if (this.#scanner.take("]")) return items;
    do items.push(yield* this.#message(schema, depth));
    while (this.#scanner.take(","));
    this.#expect("]");
    return items;
  }

  /** Like `JsonScanner.skipValue`, but yields whenever enough input has been processed. */
  *#skip(max: number): InParts<number> {
    const from = this.#scanner.position;
    const values = this.#scanner.skipValue(max);
    this.#work += values + ((this.#scanner.position - from) >>> 8);
    if (this.#work < partValues) return values;
    this.#work = 0;
    yield;
    return values;
  }

  #textFrom(from: number): string {
    return utf8.decode(this.#json.subarray(from, this.#scanner.position));
  }

  #expect(character: string): void {
    if (this.#scanner.take(character)) return;
    throw new SyntaxError(`expected '${character}' in JSON at byte ${this.#scanner.position}`);
  }
}

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

function* convert(schema: DescMessage, text: string): InParts<Uint8Array> {
  const json = JSON.parse(text) as Json;
  if (text.length > REQUEST_STRING_BYTES_MAX) checkStrings(schema, json);
  if (text.length > partBytes) yield;
  return toBinary(schema, fromJson(schema, json, { ignoreUnknownFields: true }));
}

/** Limits the length of non-`bytes` strings. Parsing a million-digit integer takes seconds. */
function checkStrings(schema: DescMessage, json: Json): void {
  if (typeof json !== "object" || json === null) return;
  for (const [name, value] of Object.entries(json)) {
    const field = fieldNamed(schema, name);
    if (field === undefined || field.scalar === ScalarType.BYTES) continue;
    for (const item of Array.isArray(value) ? value : [value]) {
      if (typeof item === "string" && item.length > REQUEST_STRING_BYTES_MAX) {
        throw tooMany(REQUEST_STRING_BYTES_MAX, `bytes in "${field.name}"`);
      }
      if (field.message !== undefined) checkStrings(field.message, item);
    }
  }
}

function fieldNamed({ fields }: DescMessage, name: unknown): Field | undefined {
  return fields.find((field) => field.name === name || field.jsonName === name);
}

/** Appends the nested messages to `rest`. In etcd requests, their tags always fit in one byte. */
function joined(rest: Uint8Array, nested: ReadonlyMap<Field, readonly Uint8Array[]>): Uint8Array {
  const size = [...nested.values()].flat().reduce((sum, { length }) => sum + nestedSize(length), 0);
  const writer = new Writer(new Uint8Array(rest.length + size));
  writer.raw(rest);
  for (const [{ number }, items] of nested) {
    for (const item of items) {
      beginNested(writer, (number << 3) | 2, item.length);
      writer.raw(item);
    }
  }
  return writer.finish();
}

function tooMany(max: number, what: string): StatusError {
  const text = `etcdserver: the request has more than ${max} ${what}; send less in one request`;
  return new StatusError("INVALID_ARGUMENT", text);
}
