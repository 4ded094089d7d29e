import { spanOf } from "@d-engine/client/internal";
import { keyToString } from "@d-engine/codec";
import { readSchedules, schedulesRoot } from "@d-engine/coordination/internal";
import { realTime } from "@d-engine/core";
import type { SchedulesAnswer } from "../api-types.js";
import { rangeOf, type Store } from "./store.js";

/** Each schedule has at most two keys. */
const keysMax = 2_000;

/** Lists the status of each schedule whose name starts with `prefix`, sorted by name. */
export async function readScheduleList(
  store: Pick<Store, "query">,
  prefix: string,
): Promise<SchedulesAnswer> {
  const span = spanOf({ prefix: schedulesRoot + encodeURIComponent(prefix) });
  const { entries, more } = await store.query(rangeOf(span, keysMax));
  const pairs = entries.map(({ key, value, modRevision }) => {
    return { key: keyToString(key), value, modRevision };
  });
  // Without the key that follows it, the last record of a running job would look stopped.
  if (more && pairs.at(-1)?.key.endsWith("/record")) pairs.pop();
  const schedules = readSchedules(pairs, realTime.wallMs()).map((standing) => ({
    name: standing.name,
    cron: standing.cron ?? null,
    timezone: standing.timezone ?? null,
    state: standing.state,
    latest: timeOf(standing.latestMs),
    leftOut: timeOf(standing.leftOutMs),
    next: timeOf(standing.nextMs),
    error: standing.error ?? null,
    process: standing.process ?? null,
  }));
  return { schedules, more };
}

/** Any client can write a record, so its times may be beyond the range of `Date`. */
export function timeOf(ms: number | undefined): number | null {
  return ms === undefined || Number.isNaN(new Date(ms).getTime()) ? null : ms;
}
