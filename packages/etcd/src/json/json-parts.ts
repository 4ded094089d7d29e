import { Reader } from "@d-engine/codec";
import type { InParts } from "@d-engine/kv";
import { type DescMessage, fromBinary } from "@d-engine/proto";
import { KeyValueSchema, toJson } from "@d-engine/proto/etcd";

/** Characters to write between two yields. */
const JSON_PART_LENGTH = 128 * 1024;

/** The largest message to convert in one step. It can hold 1,000 transaction results. */
export const JSON_WHOLE_BYTES_MAX = 8 * 1024;

/** Runs incremental work, yielding to the event loop between steps. */
export type InTurns = <Result>(parts: InParts<Result>) => Promise<Result>;

/** Converts a message to JSON incrementally, because a response may list 100,000 keys. */
export function* jsonInParts(schema: DescMessage, bytes: Uint8Array): InParts<Buffer> {
  const json = new JsonParts();
  yield* json.write(schema, bytes);
  return json.finish();
}

class JsonParts {
  readonly #parts: Buffer[] = [];
  /** The text of the current chunk. */
  #text = "";

  finish(): Buffer {
    this.#flush();
    return Buffer.concat(this.#parts);
  }

  *write(schema: DescMessage, bytes: Uint8Array): InParts<void> {
    const pair = schema === KeyValueSchema ? keyValueJson(bytes) : undefined;
    if (pair === undefined && bytes.length > JSON_WHOLE_BYTES_MAX)
      return yield* this.#writeFields(schema, bytes);
    this.#text += pair ?? wholeJson(schema, bytes);
    if (this.#text.length < JSON_PART_LENGTH) return;
    this.#flush();
    yield;
  }

  #flush(): void {
    this.#parts.push(Buffer.from(this.#text));
    this.#text = "";
  }

  /** Writes the fields in field-number order, like the generated code. */
  *#writeFields(schema: DescMessage, bytes: Uint8Array): InParts<void> {
    const { messages, others } = fieldsOf(schema, bytes);
    const plain = JSON.parse(wholeJson(schema, others)) as Readonly<Record<string, unknown>>;
    let before = "{";
    for (const field of [...schema.fields].sort((a, b) => a.number - b.number)) {
      const found = messages.get(field);
      if (found === undefined && !(field.name in plain)) continue;
      this.#text += `${before}"${field.name}":`;
      before = ",";
      if (found === undefined) this.#text += JSON.stringify(plain[field.name]);
      else if (field.fieldKind !== "list") yield* this.write(field.message!, found.at(-1)!);
      else yield* this.#writeList(field.message!, found);
    }
    this.#text += before === "{" ? "{}" : "}";
  }

  *#writeList(schema: DescMessage, items: readonly Uint8Array[]): InParts<void> {
    let before = "[";
    for (const item of items) {
      this.#text += before;
      before = ",";
      yield* this.write(schema, item);
    }
    this.#text += "]";
  }
}

/** Splits a message into its nested messages, grouped by field, and its remaining fields. */
function fieldsOf(schema: DescMessage, bytes: Uint8Array) {
  const messages = new Map<DescMessage["fields"][number], Uint8Array[]>();
  const others: Uint8Array[] = [];
  const reader = new Reader(bytes);
  while (reader.hasMore()) {
    const from = reader.position;
    const tag = reader.tag(schema.name);
    const field = schema.fields.find(({ number }) => number === tag >>> 3);
    if (field?.message === undefined) {
      reader.skipUnknown(schema.name, tag, false);
      others.push(bytes.subarray(from, reader.position));
      continue;
    }
    const found = messages.get(field) ?? [];
    found.push(reader.byteField(field.name));
    messages.set(field, found);
  }
  return { messages, others: Buffer.concat(others) };
}

function wholeJson(schema: DescMessage, bytes: Uint8Array): string {
  return JSON.stringify(toJson(schema, fromBinary(schema, bytes), { useProtoFieldName: true }));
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
    const value = (tag & 7) === 2 ? base64(reader.byteField(name)) : `${reader.uint64(name)}`;
    members += `${members === "" ? "" : ","}"${name}":"${value}"`;
  }
  return `{${members}}`;
}

function base64({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("base64");
}
