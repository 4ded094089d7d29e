import type { AttemptInfo, StepInfo } from "../../jobs/api/inspection-types.ts";
import type { JobError, JobUndo } from "../../jobs/api/job-types.ts";
import { type InspectedDetails, startedAttempts } from "../../jobs/inspect/queue-inspector.ts";
import { counted } from "../../jobs/inspect/reasons.ts";
import { table, timeCell } from "../listings/table.ts";
import {
  durationCell,
  errorText,
  fieldLines,
  jsonJob,
  jsonTime,
  runningStepText,
  shortened,
  workerText,
} from "./job-output.ts";

/** Formats a whole job. Data, progress and result stay valid JSON. */
export function jobLines(job: InspectedDetails): string[] {
  const fields = fieldLines([
    ["id", job.id],
    ["name", job.name],
    ["state", job.state],
    ["why", job.state === "failed" ? undefined : job.reason?.message],
    ["group", job.group],
    ["schedule", job.schedule && `${job.schedule.id}, for ${timeCell(job.schedule.at)}`],
    ["priority", String(job.priority)],
    ["attempts", `${startedAttempts(job)} of ${job.attemptsMax}`],
    ["added", timeCell(job.addedAt)],
    ["due", timeCell(job.runAt ?? null)],
    ["deadline", timeCell(job.deadline ?? null)],
    ["started", timeCell(job.attemptLog.at(-1)?.startedAt ?? job.startedAt ?? null)],
    ["finished", timeCell(job.finishedAt ?? null)],
    ["parent", job.parent && `${job.parent.id} in queue ${JSON.stringify(job.parent.queue)}`],
    ["worker", job.worker && workerText(job.worker)],
    ...(job.runningSteps ?? []).map((step) => ["running", runningStepText(step)] as const),
    ...job.attemptLog
      .filter(({ error }) => error)
      .slice(0, -1)
      .flatMap(earlierFailure),
    ...failedSteps(job).map((text) => ["failed step", text] as const),
    ["last error", errorText(job.error)],
    ...traceOf(job.error),
    ["undoing", job.undo && undoText(job.undo)],
    ...traceOf(job.undo?.error),
    ...(job.unreadMessages ?? []).map((one) => ["unread", JSON.stringify(one)] as const),
    ...(job.logs ?? []).map((line) => ["log", line] as const),
  ]);
  const values = (["data", "progress", "result"] as const).flatMap((title) =>
    job[title] === undefined ? [] : title.padEnd(12) + JSON.stringify(job[title]),
  );
  const hasTimeline = job.steps.length > 0 || job.attemptLog.length > 1;
  return [...fields, ...values, ...(hasTimeline ? ["", ...timelineTable(job)] : [])];
}

function undoText({ state, failures, error }: JobUndo): string {
  if (error === undefined) return state;
  return `${state}; ${error.step ?? "an undo"} has failed ${counted(failures, "time")}: ${errorText(error)}`;
}

/** Names the steps that back off, and that of the last error unless it has succeeded since. */
function failedSteps({ error, steps }: InspectedDetails): string[] {
  const byName = new Map(
    steps.filter(({ kind }) => kind === "step").map((step) => [step.name, step]),
  );
  const backingOff = [...byName.values()].filter((step) => step.state === "waiting" && step.error);
  return [...new Set([...backingOff.map(({ name }) => name), error?.step])].flatMap((name) => {
    if (name === undefined || byName.get(name)?.state === "done") return [];
    const attempts = byName.get(name)?.attempts;
    return attempts === undefined ? name : `${name}, after ${counted(attempts, "attempt")}`;
  });
}

function earlierFailure({ attempt, endedAt, error }: AttemptInfo) {
  const when = endedAt === undefined ? "" : ` at ${timeCell(endedAt)}`;
  const where = error?.step === undefined ? "" : ` in step "${error.step}"`;
  return [
    [
      `attempt ${attempt}`.padEnd(String(attempt).length + 9),
      `failed${where}${when}: ${errorText(error)}`,
    ] as const,
    ...traceOf(error),
  ];
}

function traceOf(error: JobError | undefined) {
  const lines = error?.stack?.match(/^(?:[ \t]+at|Code:|Caused by:) .*/gm) ?? [];
  return lines.map((line) => [" ".repeat(14), line.trim()] as const);
}

/** Lists the attempts, steps and children in the order in which they started. */
function timelineTable({
  attemptLog,
  steps,
  state,
  runningSteps = [],
}: InspectedDetails): string[] {
  const times = (from: number | undefined, to: number | undefined) => [
    timeCell(from ?? null),
    durationCell(from === undefined || to === undefined ? undefined : to - from),
  ];
  const attempts = attemptLog.map(({ attempt, startedAt, endedAt, error }) => {
    const title = ["attempt", String(attempt), error === undefined ? state : "failed"];
    const rows = [[...title, ...times(startedAt, endedAt), "", shortened(errorText(error))]];
    return { at: startedAt ?? endedAt ?? 0, rows };
  });
  const running = runningSteps.map(({ name, startedAt, attempt }) => ({
    at: startedAt,
    rows: [["  step", name, "running", ...times(startedAt, undefined), String(attempt)]],
  }));
  const isRunning = ({ name, state }: StepInfo) =>
    state === "waiting" && runningSteps.some((one) => one.name === name);
  const parts = steps
    .filter((step) => !isRunning(step))
    .map((step) => {
      const { kind, name, startedAt, endedAt, children } = step;
      const childRows = (children?.jobs ?? []).map((child) => [
        ...["    child", `${child.id} in ${child.queue}`, child.state],
        ...times(startedAt, child.endedAt),
        "",
        shortened(errorText(child.error)),
      ]);
      const own = [
        `  ${step.isMessage ? "message" : kind}`,
        name,
        step.state,
        ...times(startedAt, endedAt),
        String(step.attempts ?? ""),
        outcomeOf(step),
      ];
      const at = startedAt ?? endedAt ?? (step.isUndo ? Number.MAX_SAFE_INTEGER : 0);
      return { at, rows: [own, ...childRows] };
    });
  const rows = [...attempts, ...parts, ...running]
    .sort((a, b) => a.at - b.at)
    .flatMap((one) => one.rows);
  return table(["KIND", "NAME", "STATE", "STARTED", "TOOK", "ATTEMPTS", "OUTCOME"], rows);
}

function outcomeOf({ state, until, result, error, children }: StepInfo): string {
  if (error !== undefined) return shortened(errorText(error));
  if (children !== undefined) {
    const { completed, failed, unfinished } = children;
    return `${completed} completed, ${failed} failed, ${unfinished} unfinished`;
  }
  if (result !== undefined) return shortened(JSON.stringify(result));
  return state === "waiting" && until !== undefined ? `until ${timeCell(until)}` : "";
}

export function jsonDetails(job: InspectedDetails): object {
  const times = ({ startedAt, endedAt }: AttemptInfo | StepInfo) => ({
    startedAt: jsonTime(startedAt),
    endedAt: jsonTime(endedAt),
    durationMs: startedAt === undefined || endedAt === undefined ? null : endedAt - startedAt,
  });
  const steps = job.steps.map((step) => {
    const jobs = step.children?.jobs.map((child) => ({
      ...child,
      endedAt: jsonTime(child.endedAt),
    }));
    return {
      ...step,
      ...times(step),
      until: jsonTime(step.until),
      children: jobs && { ...step.children, jobs },
    };
  });
  const attemptLog = job.attemptLog.map((one) => ({
    ...one,
    ...times(one),
    error: one.error ?? null,
  }));
  return { ...jsonJob(job), attemptLog, steps };
}
