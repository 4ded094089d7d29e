import { randomBytes } from "node:crypto";
import type { Clock } from "../../base/ports/clock.ts";

/**
 * Encodes a non-negative safe integer so that the strings sort like the numbers: one letter for the
 * length, then the digits in base 36. No encoding is a prefix of another.
 */
export function sortable(value: number): string {
  const digits = value.toString(36);
  return String.fromCharCode(96 + digits.length) + digits;
}

/** Decodes the `sortable` number that starts at index `at` of `text`. */
export function numberAt(text: string, at: number): number {
  const length = text.charCodeAt(at) - 96;
  return Number.parseInt(text.slice(at + 1, at + 1 + length), 36);
}

/** Makes `newOrder` begin with a zero byte, which an exchange replaces with the store's revision. */
export const STORE_REVISION = -1;

const sequences = new WeakMap<Clock, { count: number; readonly suffix: string }>();

/**
 * Returns a unique key part that sorts by `revision`, the newest one that the caller has read, and
 * then by call order in this process. The order of jobs therefore depends on no clock.
 */
export function newOrder(clock: Clock, revision: number): string {
  let sequence = sequences.get(clock);
  if (sequence === undefined) {
    sequence = { count: 0, suffix: newSuffix(clock) };
    sequences.set(clock, sequence);
  }
  const start = revision === STORE_REVISION ? "\0" : sortable(revision);
  return start + sortable(sequence.count++) + sequence.suffix;
}

function newSuffix(clock: Clock): string {
  // Only real clocks have a date shift. A simulation must be repeatable, so it uses the time.
  const isReal = clock.dateShiftMs !== undefined;
  const seed = isReal ? randomBytes(6).readUIntBE(0, 6) : Math.floor(clock.nowMs() * 1_000);
  return seed.toString(36);
}
