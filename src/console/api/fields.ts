import type { Fields } from "../http/read-json.ts";
import { invalid } from "../http/refusal.ts";

/** Reads a string field. Like all field readers, throws `INVALID_REQUEST` if it is invalid. */
export function textOf(fields: Fields, name: string): string {
  const value = fields[name];
  if (typeof value === "string") return value;
  throw invalid(`${name} must be a string`);
}

/** Reads a string field; `undefined` if omitted or empty. */
export function optionalTextOf(fields: Fields, name: string): string | undefined {
  return fields[name] === undefined ? undefined : textOf(fields, name) || undefined;
}

/** Reads a base64 field; empty if omitted. */
export function bytesOf(fields: Fields, name: string): Uint8Array {
  if (fields[name] === undefined) return new Uint8Array(0);
  const text = textOf(fields, name);
  if (/^[A-Za-z0-9+/]*={0,2}$/.test(text)) return new Uint8Array(Buffer.from(text, "base64"));
  throw invalid(`${name} must be base64`);
}

/** Reads a boolean field; false if omitted. */
export function flagOf(fields: Fields, name: string): boolean {
  const value = fields[name] ?? false;
  if (typeof value === "boolean") return value;
  throw invalid(`${name} must be true or false`);
}

/** Reads an integer from `min` to `max`; `usual` if omitted. */
export function integerOf(
  fields: Fields,
  name: string,
  { min, max, usual }: { readonly min: number; readonly max: number; readonly usual?: number },
): number {
  const value = fields[name] ?? usual;
  if (typeof value === "number" && Number.isInteger(value) && value >= min && value <= max) {
    return value;
  }
  throw invalid(`${name} must be an integer from ${min} to ${max}`);
}
