import type { JobSchedule } from "../../jobs/api/schedule-types.ts";
import { timeCell } from "../listings/table.ts";
import { durationCell, fieldLines, jsonTime, shortened } from "./job-output.ts";

export const SCHEDULE_TITLES = [
  "ID",
  "TIMES",
  "PAUSED",
  "NEXT",
  "LAST",
  "LAST JOB",
  "MISSED",
  "GROUP",
  "DATA",
];

export function scheduleRow(schedule: JobSchedule): string[] {
  const { id, cron, timezone, isPaused, nextAt, lastAt, lastJobId, missedAt, group } = schedule;
  return [
    id,
    `${cron} (${timezone})`,
    isPaused ? "yes" : "",
    timeCell(nextAt ?? null),
    timeCell(lastAt ?? null),
    lastJobId ?? "",
    timeCell(missedAt ?? null),
    group ?? "",
    shortened(JSON.stringify(schedule.data)),
  ];
}

/** Formats a whole schedule. Its data stays valid JSON. */
export function scheduleLines(schedule: JobSchedule): string[] {
  const { id, cron, timezone, isPaused, nextAt, lastAt, lastJobId, missedAt, group } = schedule;
  const fields = fieldLines([
    ["id", id],
    ["times", `${cron} (${timezone})`],
    ["paused", isPaused ? "yes" : ""],
    ["next", timeCell(nextAt ?? null)],
    ["last job", lastJobId && `${lastJobId}, for ${timeCell(lastAt ?? null)}`],
    ["missed", timeCell(missedAt ?? null)],
    ["if missed", `${schedule.missed}, once ${durationCell(schedule.graceMs)} late`],
    ["group", group],
    ["priority", String(schedule.priority)],
  ]);
  return [...fields, "data".padEnd(12) + JSON.stringify(schedule.data)];
}

export function jsonSchedule({ isPaused, ...schedule }: JobSchedule): object {
  return {
    ...schedule,
    group: schedule.group ?? null,
    paused: isPaused,
    nextAt: jsonTime(schedule.nextAt),
    lastAt: jsonTime(schedule.lastAt),
    lastJobId: schedule.lastJobId ?? null,
    missedAt: jsonTime(schedule.missedAt),
  };
}
