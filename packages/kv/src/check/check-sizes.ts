import type { KeySpan } from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import type { KvLimits } from "../limits.js";

/**
 * Like the other size checks, throws `INVALID_REQUEST` naming the field, its size and the limit.
 */

export function checkKey(keyBytes: number, { keyBytesMax }: KvLimits): void {
  if (keyBytes === 0) refuse(`the key is empty; it must have 1 to ${keyBytesMax} bytes`);
  if (keyBytes > keyBytesMax) {
    refuse(`the key has ${keyBytes} bytes, more than keyBytesMax = ${keyBytesMax}`);
  }
}

export function checkValue(what: string, valueBytes: number, { valueBytesMax }: KvLimits): void {
  if (valueBytes > valueBytesMax) {
    refuse(`the ${what} has ${valueBytes} bytes, more than valueBytesMax = ${valueBytesMax}`);
  }
}

/** A range bound may be one byte longer than a key, to express the successor of the longest key. */
export function checkSpan({ key, rangeEnd }: KeySpan, limits: KvLimits): void {
  if (rangeEnd === undefined) return checkKey(key.length, limits);
  const bytesMax = limits.keyBytesMax + 1;
  const longest = Math.max(key.length, rangeEnd.length);
  if (longest <= bytesMax) return;
  refuse(`a range bound has ${longest} bytes, more than keyBytesMax + 1 = ${bytesMax}`);
}

export function refuse(message: string): never {
  throw new EngineError("INVALID_REQUEST", message);
}
