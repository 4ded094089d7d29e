import { EngineError } from "../../../base/errors.ts";
import type { KeySpan } from "../../../wire/codec/kv-command.ts";
import { type KvLimits, originOf } from "../limits.ts";

/**
 * Like the other size checks, throws `INVALID_REQUEST` naming the field, its size and the limit.
 */

export function checkKey(keyBytes: number, limits: KvLimits): void {
  const { keyBytesMax } = limits;
  if (keyBytes === 0) refuse(`the key is empty; it must have 1 to ${keyBytesMax} bytes`);
  if (keyBytes > keyBytesMax) {
    const origin = originOf(limits, "keyBytesMax");
    refuse(`the key has ${keyBytes} bytes, more than keyBytesMax = ${keyBytesMax}${origin}`);
  }
}

export function checkValue(what: string, valueBytes: number, limits: KvLimits): void {
  const { valueBytesMax } = limits;
  if (valueBytes > valueBytesMax) {
    const limit = `valueBytesMax = ${valueBytesMax}${originOf(limits, "valueBytesMax")}`;
    refuse(`the ${what} has ${valueBytes} bytes, more than ${limit}`);
  }
}

/** A range bound may be one byte longer than a key, to express the successor of the longest key. */
export function checkSpan({ key, rangeEnd }: KeySpan, limits: KvLimits): void {
  if (rangeEnd === undefined) return checkKey(key.length, limits);
  const bytesMax = limits.keyBytesMax + 1;
  const longest = Math.max(key.length, rangeEnd.length);
  if (longest <= bytesMax) return;
  const origin = originOf(limits, "keyBytesMax");
  refuse(`a range bound has ${longest} bytes, more than keyBytesMax + 1 = ${bytesMax}${origin}`);
}

export function refuse(message: string): never {
  throw new EngineError("INVALID_REQUEST", message);
}
