import { EngineError } from "../../../base/errors.ts";
import { checkOf } from "../arguments/checks.ts";
import type { PutOptions } from "../engine-client.ts";
import type { Lease } from "./lease.ts";

/**
 * Validates an optional TTL. Throws `INVALID_REQUEST` unless it is a positive integer.
 * @internal
 */
export function checkTtl(ttlMs: number | undefined): number | undefined {
  if (ttlMs === undefined || (Number.isSafeInteger(ttlMs) && ttlMs >= 1)) return ttlMs;
  throw new EngineError("INVALID_REQUEST", `ttlMs must be a positive integer, got ${ttlMs}`);
}

/**
 * Returns the `keepLease` option of a put. Throws `INVALID_REQUEST` if it is combined with `lease`
 * or `ttlMs`.
 * @internal
 */
export function checkKeepLease(put: {
  readonly keepLease?: boolean | undefined;
  readonly lease?: Lease | number | undefined;
  readonly ttlMs?: number | undefined;
}): boolean {
  const { keepLease = false, lease, ttlMs } = put;
  if (keepLease && (lease !== undefined || ttlMs !== undefined)) {
    const other = lease === undefined ? "ttlMs" : "lease";
    const message = `keepLease and ${other} cannot be combined`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  return keepLease;
}

/** Accepts a `Date` or a number. `expiresAtOf` checks the value. @internal */
export const isTime = checkOf("a Date, or a number of milliseconds since 1970", (value) => {
  return typeof value === "number" || Object.prototype.toString.call(value) === "[object Date]";
});

/** A smaller number is before March 1973, and almost certainly a duration or a time in seconds. */
const plausibleMsMin = 1e11;

/**
 * Returns the `expiresAt` option of a put in Unix milliseconds of real time. `dateShiftMs` is how
 * far fake timers have moved the caller's `Date`.
 *
 * @throws EngineError `INVALID_REQUEST` if it is invalid or combined with another kind of expiry
 * @internal
 */
export function expiresAtOf(
  put: Pick<PutOptions, "expiresAt" | "ttlMs" | "lease" | "keepLease">,
  dateShiftMs: number,
): number | undefined {
  const { expiresAt } = put;
  if (expiresAt === undefined || expiresAt === null) return undefined;
  const other = (["ttlMs", "lease", "keepLease"] as const).find((name) => put[name] ?? false);
  if (other !== undefined) {
    throw new EngineError("INVALID_REQUEST", `expiresAt and ${other} cannot be combined`);
  }
  const realMs = Math.ceil(Number(expiresAt) - dateShiftMs);
  const isPlausible = typeof expiresAt !== "number" || realMs >= plausibleMsMin;
  if (Number.isSafeInteger(realMs) && isPlausible) return Math.max(1, realMs);
  throw new EngineError(
    "INVALID_REQUEST",
    "expiresAt must be a valid Date, or a number of milliseconds since 1970 such as " +
      `Date.now() + 60_000, got ${expiresAt}`,
  );
}
