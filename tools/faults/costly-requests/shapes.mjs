/** The costliest requests of a given size that a message's descriptor allows, as protobuf and as JSON. */
import { ScalarType } from "@bufbuild/protobuf";

/**
 * @typedef {import("@bufbuild/protobuf").DescMessage} Schema
 * @typedef {{ name: string, body: () => Buffer }} Shape
 */

/** Leaves space for the enclosing fields within the default `request_bytes_max`. */
const defaultSize = 4_190_000;

/** @param {number} value */
export function varint(value) {
  const bytes = [];
  for (; value > 0x7f; value >>>= 7) bytes.push((value & 0x7f) | 0x80);
  return Buffer.from([...bytes, value]);
}

/** A length-delimited field. @param {number} number @param {...(Buffer | string)} parts */
export function field(number, ...parts) {
  const payload = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([varint(number * 8 + 2), varint(payload.length), payload]);
}

/** Repeats `unit` as many times as fit in `size`. @param {Buffer | string} unit */
export function filled(unit, size = defaultSize) {
  return Buffer.alloc(size - (size % unit.length), unit);
}

/** @param {Schema} schema @param {number} [size] @param {Schema[]} [outer] @returns {Generator<Shape>} */
export function* binaryShapes(schema, size = defaultSize, outer = []) {
  yield { name: "unknown fields", body: () => filled(Buffer.from([0xf8, 0x07, 0]), size) };
  if (outer.length === 0) {
    yield { name: "groups", body: () => filled(Buffer.from([0xfb, 0x07, 0xfc, 0x07]), size) };
    yield { name: "nested groups", body: () => filled(Buffer.from([0xfb, 0x07]), size) };
  }
  for (const { name, number, scalar, message, fieldKind } of firstOfEachKind(schema)) {
    const isText = scalar === ScalarType.STRING || scalar === ScalarType.BYTES;
    const tag = varint(number * 8 + (isText || message ? 2 : 0));
    yield { name: `${name} repeated`, body: () => filled(Buffer.concat([tag, varint(0)]), size) };
    if (isText || (fieldKind === "list" && !message)) {
      yield { name: `${name} long`, body: () => field(number, filled("\x01", size)) };
    }
    if (message === undefined || message === schema || outer.includes(message)) continue;
    for (const inner of binaryShapes(message, size, [...outer, schema])) {
      yield { name: `${name}.${inner.name}`, body: () => field(number, inner.body()) };
    }
  }
}

/** @param {Schema} schema @param {number} [size] @param {Schema[]} [outer] @returns {Generator<Shape>} */
export function* jsonShapes(schema, size = defaultSize, outer = []) {
  /** @type {(name: string, before: string, unit: string, after: string) => Shape} */
  const shape = (name, before, unit, after) => ({
    name,
    body: () => Buffer.concat([Buffer.from(before), filled(unit, size), Buffer.from(after)]),
  });
  if (outer.length === 0) {
    yield shape("lines", "", "{}\n", "");
    yield shape("unknown arrays", '{"__proto__":[', "[],", "[]]}");
    yield shape("deep nesting", '{"valueOf":', "[", "");
    yield shape("long number", '{"constructor":', "9", "}");
    yield shape("long key", '{"', "\\u00e4", '":1}');
    const keys = () => Array.from({ length: size / 14 }, (_, at) => `"k${at}":0`);
    yield { name: "many keys", body: () => Buffer.from(`{${keys()}}`) };
  }
  for (const { name, message, fieldKind } of firstOfEachKind(schema)) {
    const [open, close] = fieldKind === "list" ? [`{"${name}":[`, "]}"] : [`{"${name}":`, "}"];
    if (fieldKind === "list") {
      const item = message ? "{}" : '""';
      yield shape(`${name} items`, open, `${item},`, item + close);
    }
    if (message === undefined) {
      yield shape(`${name} digits`, `${open}"`, "9999", `"${close}`);
      yield shape(`${name} escapes`, `${open}"`, "\\n", `"${close}`);
    } else if (message !== schema && !outer.includes(message)) {
      for (const inner of jsonShapes(message, size, [...outer, schema])) {
        const body = () => Buffer.concat([Buffer.from(open), inner.body(), Buffer.from(close)]);
        yield { name: `${name}.${inner.name}`, body };
      }
    }
  }
}

/** Fields of the same type cost the same to decode. @param {Schema} schema */
function firstOfEachKind({ fields }) {
  const kinds = fields.map((one) => `${one.fieldKind} ${one.scalar} ${one.message?.typeName}`);
  return fields.filter((_, at) => kinds.indexOf(kinds[at] ?? "") === at);
}
