import { InvalidArgumentError } from "commander";

/** Parses a positive integer argument. */
export function readCount(text: string): number {
  const count = wholeNumber(text);
  if (count !== undefined && count >= 1) return count;
  throw new InvalidArgumentError("It must be a positive integer.");
}

export function readRevision(text: string): number {
  const revision = wholeNumber(text);
  if (revision !== undefined && revision >= 1) return revision;
  throw new InvalidArgumentError("A revision must be a positive integer.");
}

/** Parses a lease ID. IDs from 2^52 up are reserved for the store. */
export function readLeaseId(text: string): number {
  const id = wholeNumber(text);
  if (id !== undefined && id >= 1 && id < 2 ** 52) return id;
  throw new InvalidArgumentError("A lease id must be an integer from 1 to 2^52 - 1.");
}

const unitMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/**
 * Parses a duration into milliseconds. The unit is required: other tools assume seconds while the
 * API uses milliseconds, and a lock that expires 1,000 times too early is hard to notice.
 */
export function readDurationMs(text: string): number {
  const [, digits = "", unit = ""] = /^(\d+)(ms|s|m|h|d)$/.exec(text) ?? [];
  const count = wholeNumber(digits);
  const ms = (count ?? 0) * (unitMs[unit as keyof typeof unitMs] ?? 0);
  if (Number.isSafeInteger(ms) && ms >= 1) return ms;
  throw new InvalidArgumentError(
    "It must be a duration with a unit, such as 500ms, 30s, 5m, 2h or 1d.",
  );
}

function wholeNumber(text: string): number | undefined {
  const value = Number(text);
  return /^\d+$/.test(text) && Number.isSafeInteger(value) ? value : undefined;
}
