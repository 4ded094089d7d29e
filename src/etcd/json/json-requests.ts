import type { InParts } from "../../store/kv/parts.ts";
import { Writer } from "../../wire/codec/writer.ts";
import type { DescMessage } from "../../wire/proto/index.ts";
import { JsonTokens } from "./json-tokens.ts";
import { type Field, typeNameOf, type WireValue, wireValueOf } from "./json-values.ts";

/** Maximum nesting of objects and arrays. A nested transaction takes three levels. */
export const JSON_DEPTH_MAX = 1_000;

/** Values to convert between yields (a few milliseconds). Every 256 bytes count as one value. */
const partValues = 2_000;

/**
 * Converts the first JSON value in `json` to protobuf, incrementally. As in etcd, unknown fields
 * and anything after the value are ignored, and an empty body is an empty message.
 *
 * The result is at most a few times the size of the input, and no objects are built. The service
 * that decodes it enforces the limits on requests.
 *
 * @throws InvalidJson
 */
export function* readJsonRequest(schema: DescMessage, json: Uint8Array): InParts<Uint8Array> {
  const tokens = new JsonTokens(json);
  const writer = new Writer(Buffer.allocUnsafe(json.length));
  if (!tokens.isAtEnd()) yield* new JsonConversion(tokens, writer).message(schema, 1);
  return writer.finish();
}

class JsonConversion {
  readonly #tokens: JsonTokens;
  readonly #writer: Writer;
  /** Values converted since the last yield, and the position of that yield. */
  #values = 0;
  #yieldedAt = 0;

  constructor(tokens: JsonTokens, writer: Writer) {
    this.#tokens = tokens;
    this.#writer = writer;
  }

  *message(schema: DescMessage, depth: number): InParts<void> {
    const tokens = this.#tokens;
    this.#open("{", depth);
    if (tokens.take("}")) return;
    const seen: (Field | Field["oneof"])[] = [];
    do {
      const at = tokens.start();
      const field = fieldNamed(schema, tokens.name());
      const name = field && tokens.quoted(at);
      tokens.colon();
      if (this.#isTimeToYield()) yield;
      if (field === undefined) {
        yield* this.#skip(depth + 1);
        continue;
      }
      if (seen.includes(field)) throw tokens.error(at, `duplicate field ${name}`);
      seen.push(field);
      // The only valid token that starts with this letter is null, which leaves a field unset.
      if (tokens.isAt("n")) {
        tokens.scalar();
        continue;
      }
      const { oneof } = field;
      if (oneof !== undefined && seen.includes(oneof)) {
        const group = `${schema.typeName}.${oneof.name}`;
        throw tokens.error(at, `error parsing ${name}, oneof ${group} is already set`);
      }
      seen.push(oneof);
      if (field.fieldKind === "list") yield* this.#list(field, depth + 1);
      else if (field.message === undefined) this.#scalar(field);
      else yield* this.#nested(field, field.message, depth + 1);
    } while (tokens.hasNext("}"));
  }

  *#list(field: Field, depth: number): InParts<void> {
    this.#open("[", depth);
    if (this.#tokens.take("]")) return;
    do {
      if (field.message === undefined) this.#scalar(field);
      else yield* this.#nested(field, field.message, depth + 1);
      if (this.#isTimeToYield()) yield;
    } while (this.#tokens.hasNext("]"));
  }

  /** Writes a message after one byte for its length, and moves it if the length needs more. */
  *#nested({ number }: Field, schema: DescMessage, depth: number): InParts<void> {
    const writer = this.#writer;
    writer.ensure(headBytesMax);
    writer.varint((number << 3) | 2);
    const lengthAt = writer.position++;
    yield* this.message(schema, depth);
    const length = writer.position - lengthAt - 1;
    const lengthBytes = Math.max(1, Math.ceil((32 - Math.clz32(length)) / 7));
    writer.ensure(lengthBytes);
    if (lengthBytes > 1)
      writer.bytes.copyWithin(lengthAt + lengthBytes, lengthAt + 1, writer.position);
    writer.position = lengthAt;
    writer.varint(length);
    writer.position += length;
    this.#values += length >>> 12;
    if (this.#isTimeToYield()) yield;
  }

  #scalar(field: Field): void {
    const tokens = this.#tokens;
    const at = tokens.start();
    const isContainer = tokens.take("{") || tokens.take("[");
    const value = isContainer ? undefined : wireValueOf(field, tokens.scalar());
    if (value !== undefined) return writeField(this.#writer, field, value);
    const problem = `invalid value for ${typeNameOf(field)} field ${field.jsonName}`;
    const names = field.enum?.values.map(({ name }) => name).join(", ");
    const choices = names === undefined ? "" : `; use one of ${names}`;
    throw tokens.error(at, `${problem}: ${tokens.quoted(at)}${choices}`);
  }

  /** Checks the syntax of a value without converting it. */
  *#skip(depth: number): InParts<void> {
    const tokens = this.#tokens;
    const isObject = tokens.isAt("{");
    if (!isObject && !tokens.isAt("[")) return void tokens.scalar();
    const closing = isObject ? "}" : "]";
    this.#open(isObject ? "{" : "[", depth);
    if (tokens.take(closing)) return;
    do {
      if (isObject) {
        tokens.name();
        tokens.colon();
      }
      yield* this.#skip(depth + 1);
      if (this.#isTimeToYield()) yield;
    } while (tokens.hasNext(closing));
  }

  #open(opening: "{" | "[", depth: number): void {
    const tokens = this.#tokens;
    const at = tokens.start();
    if (depth > JSON_DEPTH_MAX) {
      throw tokens.error(at, `the request has more than ${JSON_DEPTH_MAX} levels of nesting`);
    }
    if (tokens.take(opening)) return;
    if (!tokens.take("{") && !tokens.take("[")) tokens.scalar();
    const expected = opening === "{" ? "an object" : "an array";
    throw tokens.error(at, `unexpected token ${tokens.quoted(at)}; expected ${expected}`);
  }

  #isTimeToYield(): boolean {
    const { position } = this.#tokens;
    if (++this.#values + ((position - this.#yieldedAt) >>> 8) < partValues) return false;
    this.#values = 0;
    this.#yieldedAt = position;
    return true;
  }
}

function fieldNamed({ fields }: DescMessage, name: string): Field | undefined {
  return fields.find((field) => field.name === name || field.jsonName === name);
}

/** A tag and a 64-bit varint. */
const headBytesMax = 15;

/** Omits a default value, as every protobuf encoder does, unless its presence has a meaning. */
function writeField(writer: Writer, field: Field, value: WireValue): void {
  const isNumber = typeof value === "bigint";
  const isDefault = isNumber ? value === 0n : value.length === 0;
  if (isDefault && field.oneof === undefined && field.fieldKind !== "list") return;
  writer.ensure(headBytesMax + (isNumber ? 0 : value.length));
  writer.varint((field.number << 3) | (isNumber ? 0 : 2));
  if (!isNumber) {
    writer.varint(value.length);
    return writer.raw(value);
  }
  let rest = BigInt.asUintN(64, value);
  for (; rest > 0x7fn; rest >>= 7n) writer.byte(Number(rest & 0x7fn) | 0x80);
  writer.byte(Number(rest));
}
