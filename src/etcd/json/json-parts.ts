import { invariant } from "../../base/invariant.ts";
import { DECODE_OPTIONS } from "../../member/node/streams/decode-request.ts";
import type { AnswerRest } from "../../member/node/streams/served-call.ts";
import type { InParts } from "../../store/kv/parts.ts";
import { Reader } from "../../wire/codec/reader.ts";
import { KeyValueSchema, toJson } from "../../wire/proto/etcd.ts";
import { type DescMessage, fromBinary } from "../../wire/proto/index.ts";

/** Characters to write between two yields. */
const JSON_PART_LENGTH = 128 * 1024;

/** The largest message to convert in one step. It can hold 1,000 transaction results. */
export const JSON_WHOLE_BYTES_MAX = 8 * 1024;

/** A tag and a length or number take at most this many bytes. */
const fieldHeadBytes = 15;

/** Runs incremental work, yielding to the event loop between steps. */
export type InTurns = <Result>(parts: InParts<Result>) => Promise<Result>;

/** Converts a message to JSON incrementally, because a response may list 100,000 keys. */
export function* jsonInParts(schema: DescMessage, bytes: Uint8Array): InParts<Buffer> {
  const json = new JsonWriter(bytes);
  const parts: Buffer[] = [];
  for (const _ of json.message(schema, bytes.length)) {
    invariant(!json.needsBytes, "a response ends in the middle of a field");
    parts.push(Buffer.from(json.takeText()));
    yield;
  }
  return Buffer.concat([...parts, Buffer.from(json.takeText())]);
}

/** Converts a streamed response to JSON, reading it only as far as the text is consumed. */
export async function* streamedJson(
  schema: DescMessage,
  body: Uint8Array,
  rest: AnswerRest,
): AsyncGenerator<string, void> {
  const json = new JsonWriter(body);
  const pieces = rest.pieces[Symbol.asyncIterator]();
  for (const _ of json.message(schema, body.length + rest.bytes)) {
    if (json.needsBytes) {
      const piece = await pieces.next();
      invariant(piece.done !== true, "a response ends in the middle of a field");
      json.add(piece.value);
    } else {
      yield json.takeText();
    }
  }
  yield json.takeText();
}

/**
 * Converts a message as its bytes arrive. It pauses when it has a part of the text or needs more
 * bytes. The items of a list must be adjacent, as our encoders write them.
 */
class JsonWriter {
  needsBytes = false;
  #bytes: Uint8Array;
  #text = "";

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  add(piece: Uint8Array): void {
    this.#bytes = this.#bytes.length === 0 ? piece : Buffer.concat([this.#bytes, piece]);
    this.needsBytes = false;
  }

  takeText(): string {
    const text = this.#text;
    this.#text = "";
    return text;
  }

  *message(schema: DescMessage, size: number): InParts<void> {
    if (size > JSON_WHOLE_BYTES_MAX && schema !== KeyValueSchema) {
      return yield* this.#fields(schema, size);
    }
    if (this.#bytes.length < size) yield* this.#await(size);
    const bytes = this.#take(size);
    const pair = schema === KeyValueSchema ? keyValueJson(bytes) : undefined;
    this.#text += pair ?? wholeJson(schema, bytes);
    if (this.#text.length >= JSON_PART_LENGTH) yield;
  }

  *#fields(schema: DescMessage, size: number): InParts<void> {
    let before = "{";
    let list: unknown;
    /** Adjacent fields that are not messages. They are converted together, as they may be a list. */
    let plain: Uint8Array[] = [];
    const endMember = (): void => {
      if (list !== undefined) this.#text += "]";
      const members =
        plain.length === 0 ? "" : wholeJson(schema, Buffer.concat(plain)).slice(1, -1);
      if (members !== "") [this.#text, before] = [this.#text + before + members, ","];
      [list, plain] = [undefined, []];
    };
    for (let left = size; left > 0;) {
      const headBytes = Math.min(left, fieldHeadBytes);
      if (this.#bytes.length < headBytes) yield* this.#await(headBytes);
      const { number, head, payload } = fieldAt(this.#bytes);
      const field = schema.fields.find((one) => one.number === number);
      left -= head + payload;
      if (field?.message === undefined) {
        yield* this.#await(head + payload);
        plain.push(this.#take(head + payload));
        continue;
      }
      if (field === list) {
        this.#text += ",";
      } else {
        endMember();
        list = field.fieldKind === "list" ? field : undefined;
        this.#text += `${before}"${field.name}":${list === undefined ? "" : "["}`;
        before = ",";
      }
      this.#take(head);
      yield* this.message(field.message, payload);
    }
    endMember();
    this.#text += before === "{" ? "{}" : "}";
  }

  *#await(size: number): InParts<void> {
    while (this.#bytes.length < size) {
      this.needsBytes = true;
      yield;
    }
  }

  #take(size: number): Uint8Array {
    const taken = this.#bytes.subarray(0, size);
    this.#bytes = this.#bytes.subarray(size);
    return taken;
  }
}

/** Measures the field at the start of `bytes`. Responses have only varints and delimited fields. */
function fieldAt(bytes: Uint8Array): { number: number; head: number; payload: number } {
  const reader = new Reader(bytes);
  const tag = reader.tag("response");
  let payload = 0;
  if ((tag & 7) === 2) payload = reader.uint64("response");
  else reader.skipUnknown("response", tag, false);
  return { number: tag >>> 3, head: reader.position, payload };
}

function wholeJson(schema: DescMessage, bytes: Uint8Array): string {
  const message = fromBinary(schema, bytes, DECODE_OPTIONS);
  return JSON.stringify(toJson(schema, message, { useProtoFieldName: true }));
}

/** The field names of `KeyValue`, indexed by field number. */
const names = ["", "key", "create_revision", "mod_revision", "version", "value"];

/** Fast path for `KeyValue`, the bulk of large responses. Returns `undefined` on other fields. */
function keyValueJson(bytes: Uint8Array): string | undefined {
  const reader = new Reader(bytes);
  let members = "";
  while (reader.hasMore()) {
    const tag = reader.tag("KeyValue");
    const name = names[tag >>> 3];
    if (name === undefined) return undefined;
    const value = (tag & 7) === 2 ? reader.byteField(name).toBase64() : `${reader.uint64(name)}`;
    members += `${members === "" ? "" : ","}"${name}":"${value}"`;
  }
  return `{${members}}`;
}
