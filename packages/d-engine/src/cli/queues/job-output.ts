import type { JobInfo, JobState, Queue } from "@d-engine/jobs";
import type { CliIo } from "../cli-io.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { PROCESS_TITLES, processCells } from "../listings/print-listing.js";
import { table, timeCell } from "../listings/table.js";
import { visibleLine } from "../printable.js";

export const JOB_STATES: readonly JobState[] = [
  "waiting",
  "delayed",
  "active",
  "completed",
  "failed",
];

const pageJobsMax = 1_000;
/** Maximum length of a job's data or error in a table. */
const cellChars = 60;

/** Yields up to `limit` jobs in a state, in the order of `Queue.list`. */
export async function* jobsIn(
  jobs: Queue,
  state: JobState,
  limit = Number.POSITIVE_INFINITY,
): AsyncGenerator<JobInfo> {
  let after: string | undefined;
  for (let left = limit; left > 0; ) {
    const size = Math.min(left, pageJobsMax);
    const page = await jobs.list(state, { limit: size, ...(after !== undefined && { after }) });
    yield* page.jobs;
    left -= page.jobs.length;
    after = page.next;
    if (after === undefined) return;
  }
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

export function jsonJob(job: JobInfo): object {
  const time = (ms: number | undefined): string | null => timeCell(ms ?? null) || null;
  return {
    ...job,
    group: job.group ?? null,
    addedAt: time(job.addedAt),
    runAt: time(job.runAt),
    startedAt: time(job.startedAt),
    finishedAt: time(job.finishedAt),
    worker: job.worker ?? null,
    error: job.error ?? null,
    result: job.result ?? null,
  };
}

/** Formats one line per job. `TIME` is when the job was added, is due, started or finished. */
export function jobTable(jobs: readonly JobInfo[]): string[] {
  const titles = ["ID", "STATE", "ATTEMPTS", "TIME", ...PROCESS_TITLES, "DATA", "LAST ERROR"];
  const rows = jobs.map((job) => [
    job.id,
    job.state,
    `${job.attempts}/${job.attemptsMax}`,
    timeCell(job[timeFields[job.state]] ?? null),
    ...processCells(job.worker?.process ?? null),
    shortened(JSON.stringify(job.data)),
    shortened([errorText(job), ...causesOf(job).slice(-1)].join("; ")),
  ]);
  return table(titles, rows);
}

const timeFields = {
  waiting: "addedAt",
  delayed: "runAt",
  active: "startedAt",
  completed: "finishedAt",
  failed: "finishedAt",
} as const;

/** Formats a whole job. Data and result stay valid JSON, and no text can imitate a field. */
export function jobLines(job: JobInfo): string[] {
  const { machine, pid, name } = job.worker?.process ?? {};
  const worker = name === undefined ? job.worker?.id : `${name}, pid ${pid} on ${machine}`;
  const texts = {
    id: job.id,
    state: job.state,
    group: job.group,
    priority: String(job.priority),
    attempts: `${job.attempts} of ${job.attemptsMax}`,
    added: timeCell(job.addedAt),
    due: timeCell(job.runAt ?? null),
    started: timeCell(job.startedAt ?? null),
    finished: timeCell(job.finishedAt ?? null),
    "waits for": job.waitingFor
      ?.map(({ kind, name }) => `${kind} ${JSON.stringify(name)}`)
      .join(", "),
    parent: job.parent && `${job.parent.id} in queue ${JSON.stringify(job.parent.queue)}`,
    worker,
    "last error": errorText(job),
  };
  const trace = job.error?.stack?.match(/^(?:[ \t]+at|Code:|Caused by:) .*/gm) ?? [];
  const fields = [
    ...Object.entries(texts).map(([title, text]) => [title, visibleLine(text ?? "")] as const),
    ...trace.map((line) => ["", `  ${visibleLine(line.trim())}`] as const),
    ["data", JSON.stringify(job.data)] as const,
    ["progress", job.progress === undefined ? "" : JSON.stringify(job.progress)] as const,
    ["result", job.result === undefined ? "" : JSON.stringify(job.result)] as const,
  ];
  return fields.filter(([, text]) => text !== "").map(([title, text]) => title.padEnd(12) + text);
}

function errorText({ error }: JobInfo): string {
  return error === undefined ? "" : `${error.name}: ${error.message}`;
}

function causesOf({ error }: JobInfo): string[] {
  return error?.stack?.match(/(?<=^Caused by: )(?!…$).*/gm) ?? [];
}

function shortened(text: string): string {
  const chars = [...text.slice(0, 2 * cellChars + 1)];
  return chars.length <= cellChars ? text : `${chars.slice(0, cellChars - 1).join("")}…`;
}
