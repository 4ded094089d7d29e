import { EngineError } from "../../base/errors.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";

/** Where a counter is stored, and how messages name it. */
export interface CounterKey {
  readonly key: Uint8Array;
  readonly what: string;
}

/** An addition that has not settled. Its expiry applies only if it creates the counter. */
export interface Pending {
  readonly by: number;
  readonly ttlMs: number | undefined;
  /** In real time, whatever fake timers have done to the caller's `Date`. */
  readonly expiresAtMs: number | undefined;
  readonly resolve: (value: number) => void;
  readonly reject: (error: unknown) => void;
}

/** A counter's value and the revision that wrote it, which is 0 if it was never written. */
export interface CounterState {
  readonly value: number;
  readonly modRevision: number;
}

/** Applies `batch` in order. Returns the total and a function that settles each addition. */
export function applyAdditions(what: string, value: number, batch: readonly Pending[]) {
  let total = value;
  const settlers = batch.map(({ by, resolve, reject }) => {
    if (!Number.isSafeInteger(total + by)) {
      const message = `${what} would exceed the range of safe integers: ${total} plus ${by}; nothing was added`;
      return () => reject(new EngineError("INVALID_REQUEST", message));
    }
    total += by;
    const own = total;
    return () => resolve(own);
  });
  const settle = (): void => {
    for (const settleOne of settlers) settleOne();
  };
  return { value: total, settle };
}

export function decimalOf(value: number): string {
  // Normalize -0 to 0.
  return String(value === 0 ? 0 : value);
}

/** @throws EngineError `INVALID_REQUEST` if the key does not hold a counter value */
export function parseCounter(
  what: string,
  entries: readonly Pick<KeyRecord, "value" | "modRevision">[],
): CounterState {
  const [record] = entries;
  if (record === undefined) return { value: 0, modRevision: 0 };
  const text = new TextDecoder().decode(record.value);
  const value = Number(text);
  if (text !== "" && Number.isSafeInteger(value) && decimalOf(value) === text) {
    return { value, modRevision: record.modRevision };
  }
  const message = `the key of ${what} holds ${JSON.stringify(text.slice(0, 40))}, which is not an integer`;
  throw new EngineError("INVALID_REQUEST", `${message}; delete the key to start over`);
}
