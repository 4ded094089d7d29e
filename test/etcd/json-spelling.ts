import type { Field } from "../../src/etcd/json/json-values.ts";
import { ScalarType } from "../../src/wire/proto/etcd.ts";
import type { DescMessage } from "../../src/wire/proto/index.ts";

/** Returns a random integer from 0 to `count - 1`. */
export type Draw = (count: number) => number;

/** Values of every JSON type, most of which are invalid for most fields. */
const strayValues = [
  ...["null", "true", "0", "1", "-0", "-1", "1.0", "1.5", "2e0", "20e-1", "1e30", "0.0e99", "01"],
  ...["+1", ".5", "1.", "NaN", "nul", "True", "9223372036854775808", "4294967296", "'a'"],
  ...["[]", "[0]", "[null]", "[{}]", "[[]]", "{}", '{"key":1}', '{"a":}', "[1,]"],
  ...[
    ...["", "1", "-1", " 1", "1 ", "1.0", "1e0", "0x1", "+1", "true", "null", "EQUAL", "equal"],
    ...["YQ", "YQ=", "YQ==", "YQ===", "YR==", "Y", "=", "====", "YQ==YQ==", "Y Q==", "YQ==\\n"],
    ...[
      "YQ\\n",
      "YQ\\r\\n==\\r\\n",
      "YWJj\\n",
      "\\n\\n\\n\\n",
      "YQ=\\n",
      "_w",
      "_w==",
      "/_8=",
      "ä",
    ],
    ...["\\u0059Q==", "\\ud800", "\\ud83d\\ude00", "\\x41", "\t"],
  ].map((text) => `"${text}"`),
];

/** Writes messages as JSON in any of the equivalent spellings, and with faults at a given rate. */
export class JsonSpelling {
  readonly #draw: Draw;
  readonly #faultsPerThousand: number;

  constructor(draw: Draw, faultsPerThousand: number) {
    this.#draw = draw;
    this.#faultsPerThousand = faultsPerThousand;
  }

  /** `json` is the message in protobuf's JSON mapping, with the field names of the proto file. */
  body(schema: DescMessage, json: unknown): string {
    const text = this.#message(schema, json);
    if (!this.#isFaulty()) return text + this.#oneOf("", "", "\n", "{}", "}", "junk");
    const at = this.#draw(text.length);
    const [before, after] = [text.slice(0, at), text.slice(at + 1)];
    return this.#oneOf(before, before + after, `\ufeff${text}`, `[${text}]`, this.#stray());
  }

  #message(schema: DescMessage, json: unknown): string {
    const members = Object.entries(json as object).map(([name, value]) => {
      const field = schema.fields.find((one) => one.name === name)!;
      return this.#member(field, this.#isFaulty() ? this.#stray() : this.#value(field, value));
    });
    if (this.#draw(10) === 0) members.unshift('"unknown":[{"Key":1.5e3},null]', '"KEY":"!"');
    // This field may be a duplicate, or a second member of a oneof.
    if (this.#isFaulty()) members.push(this.#member(this.#oneOf(...schema.fields), this.#stray()));
    if (this.#isFaulty()) members.push(`"unknown":${this.#stray()}`);
    return `{${members.join(this.#oneOf(",", ",\n\t"))}}`;
  }

  #member({ name, jsonName }: Field, value: string): string {
    return `"${this.#oneOf(name, jsonName)}"${this.#oneOf(":", " : ")}${value}`;
  }

  #value(field: Field, value: unknown): string {
    if (Array.isArray(value)) return `[${value.map((item) => this.#value(field, item))}]`;
    if (field.message !== undefined) return this.#message(field.message, value);
    const usual = JSON.stringify(value);
    const number = field.enum?.values.find(({ name }) => name === value)?.number;
    if (number !== undefined) return this.#oneOf(usual, `${number}`);
    if (field.scalar === ScalarType.INT64) {
      return this.#oneOf(usual, `${value}`, `${value}.00`, `"${value}E+0"`);
    }
    if (field.scalar !== ScalarType.BYTES) return usual;
    return this.#oneOf(usual, `"${Buffer.from(`${value}`, "base64").toString("base64url")}"`);
  }

  #stray(): string {
    return this.#oneOf(...strayValues);
  }

  #isFaulty(): boolean {
    return this.#draw(1_000) < this.#faultsPerThousand;
  }

  #oneOf<Item>(...items: readonly Item[]): Item {
    return items[this.#draw(items.length)]!;
  }
}
