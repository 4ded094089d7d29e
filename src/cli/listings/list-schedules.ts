import type { ScheduleEntry } from "../../console/api-types.ts";
import { clientStore } from "../../console/store/client-store.ts";
import { readScheduleList } from "../../console/store/read-schedule-list.ts";
import type { CliIo } from "../cli-io.ts";
import type { ExitCode } from "../exit-codes.ts";
import { hintAtStoredSchedules } from "../queues/stored-schedules-hint.ts";
import type { RemoteOptions } from "../remote-options.ts";
import { PROCESS_TITLES, printListing, processCells } from "./print-listing.ts";
import { table, timeCell } from "./table.ts";

const TITLES = [
  "NAME",
  "TIMES",
  "STATE",
  "LAST",
  "SKIPPED",
  "MISSED",
  "NEXT",
  ...PROCESS_TITLES,
  "LAST ERROR",
];

export function listSchedules(
  prefix: string,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  return printListing(options, io, async (client) => {
    const { schedules, more } = await readScheduleList(clientStore(client), prefix);
    const rows = schedules.map(rowOf);
    if (rows.length === 0 && !options.json)
      await hintAtStoredSchedules(client, prefix, options, io);
    const none = more ? "no schedules among the keys that were read" : "nothing is scheduled";
    const lines = rows.length === 0 ? [none] : table(TITLES, rows);
    return { json: { schedules: schedules.map(jsonSchedule) }, lines, more };
  });
}

function rowOf(entry: ScheduleEntry): readonly string[] {
  const { name, cron, timezone, state, latest, leftOut, missedAt, next, process, error } = entry;
  return [
    name,
    cron === null ? "" : `${cron} (${timezone})`,
    entry.manual ? `${state} (manual)` : state,
    ...[latest, leftOut, missedAt, next].map(timeCell),
    ...processCells(process),
    error ?? "",
  ];
}

function jsonSchedule(entry: ScheduleEntry): object {
  const { latest, leftOut, missedAt, next, ...rest } = entry;
  const time = (ms: number | null): string | null => timeCell(ms) || null;
  return {
    ...rest,
    last: time(latest),
    skipped: time(leftOut),
    missedAt: time(missedAt),
    next: time(next),
  };
}
