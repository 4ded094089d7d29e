import type { Binary } from "../binary.ts";
import { fail } from "../reply.ts";

const notInteger = "value is not an integer or out of range";
const notFloat = "value is not a valid float";
const decimal = /^([+-]?)(?=\.?\d)(\d*)\.?(\d*)(?:e([+-]?\d{1,4}))?$/i;
const infinity = /^[+-]?inf(?:inity)?$/i;
/** `INCRBYFLOAT` keeps this many digits after the point. */
const decimals = 17;

export function isInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value;
}

export function int64Of(text: Binary, message = notInteger): bigint {
  const value = /^(?:0|-?[1-9]\d{0,18})$/.test(text) ? BigInt(text) : fail(message);
  return isInt64(value) ? value : fail(message);
}

/** Parses an index or a count. Rounding is harmless, because no collection has 2^53 members. */
export function integerOf(text: Binary): number {
  return Number(int64Of(text));
}

export function countOf(text: Binary): number {
  const message = "value is out of range, must be positive";
  const count = Number(int64Of(text, message));
  return count >= 0 ? count : fail(message);
}

export function addIntegers(value: bigint, by: bigint): bigint {
  return isInt64(value + by) ? value + by : fail("increment or decrement would overflow");
}

export function floatOf(text: Binary, message = notFloat): number {
  if (infinity.test(text)) return text[0] === "-" ? -Infinity : Infinity;
  return decimal.test(text) && Number.isFinite(Number(text)) ? Number(text) : fail(message);
}

export function floatText(value: number): Binary {
  return String(value).replace("Infinity", "inf");
}

/** Adds in decimal, because doubles would show errors that the wider floats of Redis hide. */
export function addFloats(value: Binary, by: Binary, messageForValue = notFloat): Binary {
  if (!Number.isFinite(floatOf(value, messageForValue) + floatOf(by)))
    fail("increment would produce NaN or Infinity");
  const sum = scaled(value) + scaled(by);
  const digits = String(sum < 0n ? -sum : sum).padStart(decimals + 1, "0");
  const text = `${digits.slice(0, -decimals)}.${digits.slice(-decimals)}`.replace(/\.?0*$/, "");
  return sum < 0n ? `-${text}` : text;
}

function scaled(text: Binary): bigint {
  const [, sign = "", whole = "", fraction = "", exponent = "0"] = decimal.exec(text)!;
  const shift = BigInt(decimals + Number(exponent) - fraction.length);
  const digits = BigInt(sign + whole + fraction);
  return shift < 0n ? digits / 10n ** -shift : digits * 10n ** shift;
}

/** Converts inclusive indexes, which count from the end if negative, to a range within `size`. */
export function rangeOf(start: number, stop: number, size: number): [from: number, to: number] {
  const from = Math.min(size, Math.max(0, start < 0 ? size + start : start));
  return [from, Math.max(from, Math.min(size, (stop < 0 ? size + stop : stop) + 1))];
}

export type TimeUnit = "EX" | "PX" | "EXAT" | "PXAT";

/** Returns the date that an argument of the command `name` stands for. It is at least 1. */
export function dateOf(text: Binary, unit: TimeUnit, nowMs: number, name: string): number {
  const givenMs = int64Of(text) * (unit[0] === "E" ? 1000n : 1n);
  const dateMs = unit.endsWith("AT") ? givenMs : givenMs + BigInt(nowMs);
  const mayBeNegative = name.includes("expire");
  if (isInt64(givenMs) && isInt64(dateMs) && (givenMs > 0n || mayBeNegative))
    return Math.max(1, Number(dateMs));
  fail(`invalid expire time in '${name}' command`);
}
