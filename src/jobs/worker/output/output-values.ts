import { isArrayBuffer, isUint8Array } from "node:util/types";
import { storableJson } from "../../store/prepare-job.ts";
import { OUTPUT_VALUE_BYTES_MAX } from "../../store/stored-output.ts";

/** In JSON, a character takes up to six bytes, and a byte up to four. */
const piece = { chars: 10_000, bytes: 16_000 };

/**
 * Yields the JSON of an emitted value. Text and bytes that exceed the limit come in several pieces.
 * @throws EngineError `INVALID_REQUEST` for any other value that is too large, or is not JSON
 */
export function* outputValues(given: unknown): Generator<string> {
  const value = bytesOf(given) ?? given ?? null;
  if (typeof value !== "string" && !Buffer.isBuffer(value))
    return yield storableJson(value, "the value", OUTPUT_VALUE_BYTES_MAX);
  const whole = value.length < OUTPUT_VALUE_BYTES_MAX ? JSON.stringify(value) : undefined;
  if (whole !== undefined && Buffer.byteLength(whole) <= OUTPUT_VALUE_BYTES_MAX) return yield whole;
  if (typeof value === "string") return yield* textPieces(value);
  for (let at = 0; at < value.length; at += piece.bytes)
    yield JSON.stringify(value.subarray(at, at + piece.bytes));
}

/** Returns the text of a stored string, or of stored bytes as UTF-8. */
export function outputText(value: unknown): string | undefined {
  if (typeof value === "string") return value;
  const { type, data, ...rest } = Object(value) as Record<string, unknown>;
  const isBytes = type === "Buffer" && Array.isArray(data) && Object.keys(rest).length === 0;
  return isBytes ? Buffer.from(data).toString() : undefined;
}

/** Readers of every release expect bytes in the JSON form of a `Buffer`. */
function bytesOf(value: unknown): Buffer | undefined {
  if (isUint8Array(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return isArrayBuffer(value) ? Buffer.from(value) : undefined;
}

function* textPieces(text: string): Generator<string> {
  for (let from = 0, to = 0; from < text.length; from = to) {
    to = from + piece.chars;
    // A surrogate pair stays in one piece.
    if (text.codePointAt(to - 1)! > 0xffff) to -= 1;
    yield JSON.stringify(text.slice(from, to));
  }
}
