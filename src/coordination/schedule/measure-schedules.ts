import type { CoordinationClient } from "../coordination-client.ts";
import { dateMsOf, portsOf } from "../recipe-ports.ts";
import { readScheduleKeys } from "./list-schedules.ts";
import { readSchedules, type ScheduleInfo, schedulesRoot } from "./read-schedules.ts";
import { decodeTotals, type RunTotals } from "./run-totals.ts";
import { decodeRecord } from "./schedule-record.ts";

export interface MeasuredSchedule extends ScheduleInfo {
  readonly totals: RunTotals;
}

/** Reads the status and the totals of the first `limit` schedules. */
export async function measureSchedules(
  client: CoordinationClient,
  limit: number,
): Promise<{ readonly schedules: readonly MeasuredSchedule[]; readonly more: boolean }> {
  // A schedule has at most three keys.
  const options = { limit: 3 * limit, consistency: "linearizable" } as const;
  const { pairs, more } = await readScheduleKeys(client, schedulesRoot, options);
  const records = pairs.filter(({ key }) => key.endsWith("/record"));
  const runs = pairs.filter(({ key }) => key.endsWith("/run"));
  const nowMs = dateMsOf(portsOf(client).clock);
  const schedules = records.slice(0, limit).flatMap((record) =>
    readSchedules([record, ...runs], nowMs).map((info) => {
      const stored = info.state === "unreadable" ? undefined : decodeRecord(info.name, record);
      return { ...info, totals: decodeTotals(stored?.totals) };
    }),
  );
  return { schedules, more: more || records.length > limit };
}
