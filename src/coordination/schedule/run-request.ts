/**
 * The key `request` of a schedule asks for a run outside the regular times. Its value is either
 *
 * - `wanted UNTIL`, where `UNTIL` is the date in Unix milliseconds after which it is void, or
 * - `taken UNTIL ID`, written by the transaction with which claimant `ID` gets the `run` key.
 *
 * The requester creates the key and deletes it. If the requester dies, the key expires. Its TTL does
 * not run while the store is down, so the date is what prevents a run after a long outage. Versions
 * before 0.4.0 ignore the key.
 */
import type { KeyRecord } from "../../client/api/watch-types.ts";

export interface RunRequest {
  readonly untilMs: number;
  /** The ID of the claimant, once the request has been taken. */
  readonly takenBy?: string | undefined;
}

export interface StoredRequest extends RunRequest {
  readonly modRevision: number;
}

/** How long the key outlives the requester's wait, so that a slow requester can read the result. */
export const REQUEST_LINGER_MS = 30_000;

export function encodeRequest({ untilMs, takenBy }: RunRequest): string {
  return takenBy === undefined ? `wanted ${untilMs}` : `taken ${untilMs} ${takenBy}`;
}

/** Any client can write this key. A value that is not a request counts as a void one. */
export function decodeRequest({ value, modRevision }: KeyRecord): StoredRequest {
  const text = new TextDecoder().decode(value);
  const [, until = "0", takenBy] = /^(?:wanted|taken) (\d{1,15})(?: (\S+))?$/.exec(text) ?? [];
  return { untilMs: Number(until), takenBy, modRevision };
}

/** Returns the request in `stored` if a process may still take it. */
export function openRequest(
  stored: KeyRecord | undefined,
  nowMs: number,
): StoredRequest | undefined {
  const request = stored && decodeRequest(stored);
  if (request === undefined || request.takenBy !== undefined) return undefined;
  return nowMs <= request.untilMs ? request : undefined;
}
