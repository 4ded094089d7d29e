import type { RangeOptions } from "../../client/api/kv/range.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { keyString } from "../follow/prefix-follower.ts";
import { checkListing, escapedPrefix, type ListingOptions } from "../listing-options.ts";
import { gateOf } from "../promised/start-gate.ts";
import { dateMsOf, portsOf } from "../recipe-ports.ts";
import { readSchedules, type ScheduleInfo, schedulesRoot } from "./read-schedules.ts";

/** The result of `listSchedules`. */
export interface ScheduleList {
  readonly schedules: readonly ScheduleInfo[];
  /** Whether the list was truncated. A longer `prefix` shows the rest. */
  readonly more: boolean;
}

/** A schedule has one key while it is idle, and at most three. */
const keysMax = 2_000;

const check = checkListing("listSchedules");

/**
 * Lists the schedules of all processes, sorted by name, with their last, next and missed times. It
 * reads up to 2,000 keys, and an idle schedule has one.
 *
 * @example
 * const { schedules } = await listSchedules(client);
 * const missed = schedules.filter(({ missedAt }) => missedAt !== undefined);
 * @throws EngineError `PERMISSION_DENIED` unless the user may read `_coordination/schedule/PREFIX`
 */
export async function listSchedules(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  options: ListingOptions = {},
): Promise<ScheduleList> {
  check({ client, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => listSchedules(given, left));
  const { prefix, signal } = options;
  const bounds = { limit: keysMax, ...(signal && { signal }) };
  const { pairs, more } = await readScheduleKeys(
    client,
    schedulesRoot + escapedPrefix(prefix),
    bounds,
  );
  return { schedules: readSchedules(pairs, dateMsOf(portsOf(client).clock)), more };
}

/** Reads one page of keys, without those of a schedule that the page cuts through. */
export async function readScheduleKeys(
  client: CoordinationClient,
  prefix: string,
  options: RangeOptions,
) {
  const { entries, more } = await client.range({ prefix }, options);
  const pairs = entries.map((entry) => ({ ...entry, key: keyString(entry.key) }));
  // Without its `run` key, which comes last, a running schedule would look stopped.
  if (more && pairs.at(-1)?.key.endsWith("/request")) pairs.pop();
  if (more && pairs.at(-1)?.key.endsWith("/record")) pairs.pop();
  return { pairs, more };
}
