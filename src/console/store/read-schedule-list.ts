import { listSchedules } from "../../coordination/schedule/list-schedules.ts";
import type { SchedulesAnswer } from "../api-types.ts";
import type { ClientStore } from "./store.ts";
import { StoreClient } from "./store-client.ts";

/** Lists the status of each schedule whose name starts with `prefix`, sorted by name. */
export async function readScheduleList(
  store: ClientStore,
  prefix: string,
): Promise<SchedulesAnswer> {
  await using client = new StoreClient(store);
  const listed = await listSchedules(client, { prefix });
  const schedules = listed.schedules.map((info) => ({
    name: info.name,
    cron: info.cron ?? null,
    timezone: info.timezone ?? null,
    state: info.state,
    latest: timeOf(info.lastAt),
    manual: info.isManual,
    leftOut: timeOf(info.skippedAt),
    missedAt: timeOf(info.missedAt),
    next: timeOf(info.nextAt),
    error: info.error ?? null,
    process: info.process ?? null,
  }));
  return { schedules, more: listed.more };
}

/** Any client can write a record, so its times may be beyond the range of `Date`. */
export function timeOf(ms: number | undefined): number | null {
  return ms === undefined || Number.isNaN(new Date(ms).getTime()) ? null : ms;
}
