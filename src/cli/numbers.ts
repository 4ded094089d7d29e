import { InvalidArgumentError } from "commander";
import { DURATION_EXAMPLES, durationMsOf } from "../host/config/duration.ts";
import { readTime } from "./typed-time.ts";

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

/**
 * Parses a duration into milliseconds. The unit is required: other tools assume seconds while the
 * API uses milliseconds, and a lock that expires 1,000 times too early is hard to notice.
 */
export function readDurationMs(text: string): number {
  const ms = durationMsOf(text);
  if (ms !== undefined && ms >= 1) return ms;
  throw new InvalidArgumentError(
    `It must be a duration with a unit and no fraction, such as ${DURATION_EXAMPLES}.`,
  );
}

/** Parses a timeout, which is in milliseconds unless it has a unit. */
export function readTimeoutMs(text: string): number {
  const ms = wholeNumber(text) ?? durationMsOf(text);
  if (ms !== undefined && ms >= 1) return ms;
  throw new InvalidArgumentError(
    `It must be a positive integer (milliseconds), or a duration such as ${DURATION_EXAMPLES}.`,
  );
}

/** Parses a time. The zone is required, so that it means the same on every machine. */
export function readDate(text: string): Date {
  const time = readTime(text);
  if (time?.isLocal === false) return new Date(time.atMs);
  throw new InvalidArgumentError(
    "It must be a date and time with an offset, such as 2030-01-31T18:00:00Z or 2030-01-31T19:00+01:00.",
  );
}

function wholeNumber(text: string): number | undefined {
  const value = Number(text);
  return /^\d+$/.test(text) && Number.isSafeInteger(value) ? value : undefined;
}
