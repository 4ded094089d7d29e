import { ScalarType } from "../../wire/proto/etcd.ts";
import type { DescMessage } from "../../wire/proto/index.ts";
import type { JsonScalar } from "./json-tokens.ts";

export type Field = DescMessage["fields"][number];

/** A field's value on the wire: a varint, or bytes with a length. */
export type WireValue = bigint | Uint8Array;

/**
 * Converts a JSON scalar to the field's type by the rules of protobuf's JSON mapping. Returns
 * `undefined` if the value is not valid for that type.
 *
 * Unlike etcd 3.6, this rejects an unknown enum name. Ignoring it would turn a misspelled
 * `NOT_EQUAL` into `EQUAL`.
 */
export function wireValueOf(field: Field, value: JsonScalar): WireValue | undefined {
  if (field.enum !== undefined) {
    if (value.kind !== "string") return integerIn(value, -(2n ** 31n), 2n ** 31n);
    const named = field.enum.values.find(({ name }) => name === value.text);
    return named && BigInt(named.number);
  }
  switch (field.scalar) {
    case ScalarType.BOOL:
      return booleans.get(value.kind);
    case ScalarType.STRING:
      return value.kind === "string" ? Buffer.from(value.text) : undefined;
    case ScalarType.BYTES:
      return value.kind === "string" ? fromBase64(value.text) : undefined;
    case ScalarType.INT64:
      return integerIn(value, -(2n ** 63n), 2n ** 63n);
    case ScalarType.UINT64:
      return integerIn(value, 0n, 2n ** 64n);
    default:
      throw new TypeError(`no JSON conversion for the type of field ${field.name}`);
  }
}

/** The field's type, as error messages name it. */
export function typeNameOf(field: Field): string {
  return field.scalar === undefined ? "enum" : ScalarType[field.scalar].toLowerCase();
}

const booleans: ReadonlyMap<string, bigint> = new Map([
  ["false", 0n],
  ["true", 1n],
]);

const numberParts = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;
/** The digits of 2^64. */
const digitsMax = 20;

/** Reads an integer in `[from, to)`. It may be quoted, and written like `1.5e3`. */
function integerIn(value: JsonScalar, from: bigint, to: bigint): bigint | undefined {
  const parts = "text" in value ? numberParts.exec(value.text) : null;
  if (parts === null) return undefined;
  const [, sign, whole = "", fraction = "", exponent = "0"] = parts;
  const digits = whole + fraction;
  const first = digits.search(/[1-9]/);
  if (first < 0) return 0n;
  const point = whole.length + Number(exponent);
  // Check the size first: converting a million digits takes seconds.
  if (point <= first || point - first > digitsMax) return undefined;
  if (/[1-9]/.test(digits.slice(point))) return undefined;
  const number = BigInt(`${sign}${digits.slice(first, point).padEnd(point - first, "0")}`);
  return number >= from && number < to ? number : undefined;
}

const outsideStandard = /[^A-Za-z0-9+/]/;
const outsideUrlSafe = /[^\w-]/;

/**
 * Decodes base64 in either alphabet, with or without padding. Line breaks are ignored, but as in
 * etcd they count toward the length that decides whether padding is expected.
 */
function fromBase64(text: string): Uint8Array | undefined {
  const isPadded = text.length % 4 === 0;
  const joined = text.replace(/[\r\n]+/g, "");
  if (isPadded ? joined.length % 4 !== 0 : joined.length % 4 === 1) return undefined;
  const padding = isPadded ? Number(joined.endsWith("=")) + Number(joined.endsWith("==")) : 0;
  const digits = joined.slice(0, joined.length - padding);
  if (outsideStandard.test(digits) && outsideUrlSafe.test(digits)) return undefined;
  return Buffer.from(digits, "base64");
}
