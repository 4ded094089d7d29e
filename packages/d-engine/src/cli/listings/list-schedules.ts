import { readScheduleList, type ScheduleEntry } from "@d-engine/console/internal";
import type { CliIo } from "../cli-io.js";
import type { ExitCode } from "../exit-codes.js";
import type { RemoteOptions } from "../remote-options.js";
import { PROCESS_TITLES, printListing, processCells } from "./print-listing.js";
import { table, timeCell } from "./table.js";

const TITLES = [
  "NAME",
  "TIMES",
  "STATE",
  "LAST",
  "SKIPPED",
  "NEXT",
  ...PROCESS_TITLES,
  "LAST ERROR",
];

export function listSchedules(
  prefix: string,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  return printListing(options, io, async (store) => {
    const { schedules, more } = await readScheduleList(store, prefix);
    const rows = schedules.map(rowOf);
    const none = more ? "no schedules among the keys that were read" : "nothing is scheduled";
    const lines = rows.length === 0 ? [none] : table(TITLES, rows);
    return { json: { schedules: schedules.map(jsonSchedule) }, lines, more };
  });
}

function rowOf(entry: ScheduleEntry): readonly string[] {
  const { name, cron, timezone, state, latest, leftOut, next, process, error } = entry;
  return [
    name,
    cron === null ? "" : `${cron} (${timezone})`,
    state,
    ...[latest, leftOut, next].map(timeCell),
    ...processCells(process),
    error ?? "",
  ];
}

function jsonSchedule({ latest, leftOut, next, ...rest }: ScheduleEntry): object {
  const time = (ms: number | null): string | null => timeCell(ms) || null;
  return { ...rest, last: time(latest), skipped: time(leftOut), next: time(next) };
}
