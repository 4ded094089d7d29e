import type { AnyQueueStatus } from "../../console/queue-types.ts";
import { QUEUE_STATES } from "../../console/queues/queue-catalog.ts";
import type { QueueMinute } from "../../jobs/api/inspection-types.ts";
import type { JobReason } from "../../jobs/api/job-types.ts";
import { counted, rateText } from "../../jobs/inspect/reasons.ts";
import { table, timeCell } from "../listings/table.ts";
import { durationCell, fieldLines, jsonReason, jsonTime, workerText } from "./job-output.ts";

const workersShown = 10;

const changeLimit = "wait, or change the limit in the application, which has set it";
const REMEDIES: Partial<Record<JobReason["kind"], string>> = {
  "no-worker": "start a process with a worker for this name",
  paused: 'run "d-engine queue resume"',
  busy: 'start more workers, or end a job that hangs with "d-engine queue cancel"',
  concurrency: changeLimit,
  rate: changeLimit,
  group: 'wait, or use "d-engine queue run" or "d-engine queue cancel" on the job that is ahead',
};

/** Formats queues of one kind. `withReasons` adds a column that says why their jobs wait. */
export function queueTable(queues: readonly AnyQueueStatus[], withReasons: boolean): string[] {
  const kind = queues[0]?.kind ?? "jobs";
  const states = QUEUE_STATES[kind];
  const rows = queues.map((queue) => [
    queue.name,
    ...states.map((state) => String(queue.counts[state])),
    String(queue.workerCount),
    queue.isBackingOffPartial ? `${queue.backingOff}+` : String(queue.backingOff || ""),
    timeCell(queue.oldestWaitingAt ?? null),
    String(queue.schedules ?? ""),
    queue.isPaused ? "yes" : "",
    (withReasons && queue.reason?.message) || "",
  ]);
  const titles = [
    kind === "jobs" ? "NAME" : "BULLMQ QUEUE",
    ...states.map((state) => state.toUpperCase()),
  ];
  return table(
    [...titles, "WORKERS", "BACKING OFF", "WAITING SINCE", "SCHEDULES", "PAUSED", "WHY JOBS WAIT"],
    rows,
  );
}

/** Formats why a queue's jobs wait, its limits and its workers. */
export function queueLines(status: AnyQueueStatus): string[] {
  const { reason, limits, workers, workerCount, counts, backingOff, failedUndos } = status;
  const { concurrency, rate, groupConcurrency, groupRate, jobsMax } = limits;
  const all = [
    `concurrency ${concurrency ?? "unlimited"}`,
    `rate ${rate === null ? "unlimited" : rateText(rate)}`,
    ...(groupConcurrency === null ? [] : [`${groupConcurrency} at a time in a group`]),
    ...(groupRate === undefined ? [] : [`${rateText(groupRate)} in a group`]),
    ...(jobsMax === null ? [] : [counted(jobsMax, "unfinished job")]),
  ];
  const shown = workers.slice(0, workersShown).map((worker) => {
    const slots = worker.slots === undefined ? "" : `, ${counted(worker.slots, "slot")}`;
    return ["worker", workerText(worker) + slots] as const;
  });
  const more = workerCount > shown.length ? `and ${workerCount - shown.length} more` : undefined;
  return fieldLines([
    ["why", reason?.message],
    ["to fix it", reason && (reason.groupLimit === "rate" ? changeLimit : REMEDIES[reason.kind])],
    [
      "failures",
      counts.failed || backingOff ? 'run "d-engine queue failures" to see their causes' : "",
    ],
    [
      "undoing",
      failedUndos
        ? `${counted(failedUndos, "job has", "jobs have")} a failed undo; retry continues it`
        : "",
    ],
    ["schedules", status.schedules ? 'run "d-engine queue schedules" to list them' : ""],
    ["longest run", longestRunText(status)],
    ["limits", all.join(", ")],
    ...shown,
    ["", more],
  ]);
}

function longestRunText({ longestRunning }: AnyQueueStatus): string | undefined {
  if (longestRunning === undefined) return undefined;
  const { id, startedAt, step, stepStartedAt = null } = longestRunning;
  const job = `job "${id}" since ${timeCell(startedAt)}`;
  return step === undefined ? job : `${job}, in step "${step}" since ${timeCell(stepStartedAt)}`;
}

export function jsonQueue(status: AnyQueueStatus): object {
  const {
    name,
    isPaused,
    counts,
    workerCount,
    workers,
    limits,
    reason,
    longestRunning: run,
  } = status;
  return {
    ...{ name, paused: isPaused, counts, workers: workerCount, workerList: workers, limits },
    schedules: status.schedules ?? 0,
    backingOff: status.backingOff,
    backingOffPartial: status.isBackingOffPartial ?? false,
    longestRunning:
      run === undefined
        ? null
        : {
            id: run.id,
            startedAt: jsonTime(run.startedAt),
            step: run.step ?? null,
            stepStartedAt: jsonTime(run.stepStartedAt),
          },
    waitingSince: jsonTime(status.oldestWaitingAt),
    lastFailedAt: jsonTime(status.lastFailedAt),
    reason: jsonReason(reason),
  };
}

/** Formats the minutes in which a queue had jobs. */
export function historyTable(minutes: readonly QueueMinute[]): string[] {
  const rows = minutes
    .filter(
      ({ completed, failed, failedAttempts, waiting, waitMs }) =>
        completed || failed || failedAttempts || waiting || waitMs !== undefined,
    )
    .map(({ at, completed, failed, failedAttempts, waiting, waitMs }) => [
      timeCell(at),
      ...[completed, failed, waiting ?? ""].map(String),
      durationCell(waitMs),
      String(failedAttempts ?? ""),
    ]);
  if (rows.length === 0) return ["no job has waited, started or finished in the last hour"];
  return table(
    ["MINUTE", "COMPLETED", "FAILED", "WAITING", "AVERAGE WAIT", "FAILED ATTEMPTS"],
    rows,
  );
}

export function jsonMinute({ at, waiting, waitMs, ...counts }: QueueMinute): object {
  return { at: jsonTime(at), ...counts, waiting: waiting ?? null, waitMs: waitMs ?? null };
}
