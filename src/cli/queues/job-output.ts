import type { JobError, JobReason, JobWorker } from "../../jobs/api/job-types.ts";
import { type InspectedJob, startedAttempts } from "../../jobs/inspect/queue-inspector.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { PROCESS_TITLES, processCells } from "../listings/print-listing.ts";
import { table, timeCell } from "../listings/table.ts";
import { visibleLine } from "../printable.ts";

/** Maximum length of a job's data or error in a table. */
const cellChars = 60;

export function print(lines: readonly string[], io: CliIo): void {
  io.out(`${lines.join("\n")}\n`);
}

/** Reports that `what` does not exist in the queue `name`. */
export function notFound(name: string, what: string, io: CliIo): ExitCode {
  io.err(`d-engine: queue ${JSON.stringify(name)} has no ${what}`);
  return EXIT.negative;
}

export function queueNotFound(name: string, io: CliIo): ExitCode {
  io.err(`d-engine: queue ${JSON.stringify(name)} not found`);
  return EXIT.negative;
}

export function jsonTime(ms: number | undefined): string | null {
  return timeCell(ms ?? null) || null;
}

export function jsonReason(reason: JobReason | undefined): object | null {
  return reason === undefined ? null : { ...reason, until: jsonTime(reason.until) };
}

export function jsonJob(job: InspectedJob): object {
  return {
    ...job,
    group: job.group ?? null,
    addedAt: jsonTime(job.addedAt),
    runAt: jsonTime(job.runAt),
    startedAt: jsonTime(job.startedAt),
    finishedAt: jsonTime(job.finishedAt),
    deadline: jsonTime(job.deadline),
    schedule: job.schedule ? { id: job.schedule.id, at: jsonTime(job.schedule.at) } : null,
    worker: job.worker ?? null,
    error: job.error ?? null,
    result: job.result ?? null,
    reason: jsonReason(job.reason),
    runningSteps: job.runningSteps?.map((step) => ({
      ...step,
      startedAt: jsonTime(step.startedAt),
    })),
  };
}

/** Formats one line per job. `TIME` is when the job was added, is due, started or finished. */
export function jobTable(jobs: readonly InspectedJob[]): string[] {
  const titles = [
    "ID",
    "STATE",
    "ATTEMPTS",
    "TIME",
    "GROUP",
    ...PROCESS_TITLES,
    "DATA",
    "FAILED STEP",
    "LAST ERROR",
    "WHY",
  ];
  const rows = jobs.map((job) => [
    job.id,
    job.state,
    `${startedAttempts(job)}/${job.attemptsMax}`,
    timeCell(job[timeFields[job.state]] ?? null),
    job.group ?? "",
    ...processCells(job.worker?.process ?? null),
    shortened(JSON.stringify(job.data) ?? ""),
    failedStepCell(job.error),
    shortened([errorText(job.error), ...causesOf(job).slice(-1)].join("; ")),
    // The error says why a job has failed.
    job.state === "failed" ? "" : (job.reason?.message ?? runningText(job)),
  ]);
  return table(titles, rows);
}

function failedStepCell(error: JobError | undefined): string {
  if (error?.step === undefined) return "";
  return shortened(error.step) + (error.stepAttempt ? ` (attempt ${error.stepAttempt})` : "");
}

function runningText({ runningSteps: [first, ...others] = [] }: InspectedJob): string {
  if (first === undefined) return "";
  const more = others.length === 0 ? "" : `, and ${others.length} more`;
  return `It is running ${runningStepText(first)}${more}.`;
}

export function runningStepText({
  name,
  startedAt,
  attempt,
}: NonNullable<InspectedJob["runningSteps"]>[number]): string {
  return `step "${name}" (attempt ${attempt}, since ${timeCell(startedAt)})`;
}

const timeFields = {
  waiting: "addedAt",
  "waiting-children": "addedAt",
  delayed: "runAt",
  active: "startedAt",
  completed: "finishedAt",
  failed: "finishedAt",
} as const;

/** Formats one line for each field that has a text. No text can imitate a field. */
export function fieldLines(fields: readonly (readonly [string, string | undefined])[]): string[] {
  return fields.flatMap(([title, text]) => (text ? title.padEnd(12) + visibleLine(text) : []));
}

export function workerText({ id, process }: JobWorker): string {
  return process === undefined ? id : `${process.name}, pid ${process.pid} on ${process.machine}`;
}

export function errorText(error: JobError | undefined): string {
  return error === undefined ? "" : `${error.name}: ${error.message}`;
}

/** Formats a duration like `12 ms` or `3.5 min`. Returns "" if it is unknown. */
export function durationCell(ms: number | undefined): string {
  if (ms === undefined) return "";
  if (ms < 1_000) return `${Math.max(0, Math.round(ms))} ms`;
  const [unit, size] =
    ms < 120_000 ? ["s", 1_000] : ms < 7_200_000 ? ["min", 60_000] : ["h", 3_600_000];
  return `${(ms / size).toFixed(1)} ${unit}`;
}

function causesOf({ error }: InspectedJob): string[] {
  return error?.stack?.match(/(?<=^Caused by: )(?!…$).*/gm) ?? [];
}

export function shortened(text: string): string {
  const chars = [...text.slice(0, 2 * cellChars + 1)];
  return chars.length <= cellChars ? text : `${chars.slice(0, cellChars - 1).join("")}…`;
}
