/* The rules that turn what was read into problems. */

import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import type { MemberInfo } from "../../client/api/client-types.ts";
import type { Outage } from "../../coordination/internal/part-health.ts";
import type { LockInfo } from "../../coordination/lock/list-locks.ts";
import type { ScheduleInfo } from "../../coordination/schedule/read-schedules.ts";
import { isFailing } from "../../jobs/history/failure-trend.ts";
import { counted, timeText } from "../../jobs/inspect/reasons.ts";
import type { AnyQueueStatus } from "../queue-types.ts";
import type { Problem } from "./health-types.ts";
import type { MeasuredQueue } from "./measure-queues.ts";

/** A queue is stuck once a job has waited this long, or is known to have to. */
const stuckMs = 60_000;
/** A job that has run out of attempts is a problem for this long. */
const failingMs = 3_600_000;
const backupLagMs = 60_000;
/** A member that has not responded to the leader for this long is down, not just slow. */
const downAfterMs = 3_000;

export function nodeProblems(report: NodeReport): Problem[] {
  const { leaderId, divergence, limitWarnings = [], peers } = report;
  const silent = peers.filter(({ silentMs }) => silentMs >= downAfterMs);
  return [
    ...when(
      leaderId === undefined,
      "error",
      "node",
      "There is no leader, so nothing can be written.",
    ),
    ...when(report.damage !== undefined, "error", "store", sentence(report.damage)),
    ...when(divergence !== undefined, "error", "node", sentence(divergence?.message)),
    ...silent.flatMap(({ id, silentMs }) =>
      when(
        true,
        "error",
        "node",
        `Node ${id} has not responded to the leader for ${spanText(silentMs)}.`,
      ),
    ),
    ...limitWarnings.flatMap((text) => when(true, "warning", "node", sentence(text))),
    ...backupProblems(report),
    ...storeProblems(report),
  ];
}

/** A second machine adds no safety: either both are voters, or the second waits for a third. */
export function memberProblems(members: readonly MemberInfo[]): Problem[] {
  return when(
    members.filter(({ status }) => status !== "readOnly").length === 2,
    "warning",
    "node",
    "A cluster of two machines cannot survive the failure of one. Add a third member.",
  );
}

function backupProblems({ backups }: NodeReport): Problem[] {
  const { failure, conflict, isOverdue = false, lagMs = 0 } = backups ?? {};
  return [
    ...when(
      failure !== undefined,
      "error",
      "backup",
      sentence(`The last backup failed: ${failure}`),
    ),
    ...(conflict
      ? when(
          true,
          conflict.isFork ? "error" : "warning",
          "backup",
          `The backups conflict: ${conflict.message}.`,
        )
      : []),
    ...when(isOverdue, "error", "backup", "The backup is overdue."),
    ...when(
      lagMs >= backupLagMs,
      "warning",
      "backup",
      `The backup lacks the writes of the last ${spanText(lagMs)}.`,
    ),
  ];
}

export function storeProblems({ space }: NodeReport): Problem[] {
  if (space === undefined) return [];
  const { level, alarm, usedBytes, quotaBytes, limitedBy } = space;
  const share =
    limitedBy === "disk"
      ? "The store is running out of disk space"
      : `The store uses ${Math.round((100 * usedBytes) / quotaBytes)} % of its quota`;
  return [
    ...when(
      level === "full",
      "error",
      "store",
      `${share}, and refuses writes that would make it larger.`,
    ),
    ...when(level === "scarce", "warning", "store", `${share}.`),
    ...when(
      alarm !== undefined,
      "error",
      "store",
      `An operator has raised the alarm ${alarm}, which refuses writes.`,
    ),
  ];
}

export function queueProblems(queue: AnyQueueStatus, now: number): Problem[] {
  const { kind: area, name, counts, reason, oldestWaitingAt = now, lastFailedAt } = queue;
  const problems: Problem[] = [];
  const waitedMs = now - oldestWaitingAt;
  const lacksWorker = reason?.kind === "no-worker";
  const isStuck = Math.max(waitedMs, (reason?.until ?? now) - now) >= stuckMs;
  if (reason !== undefined && (lacksWorker || isStuck || reason.kind === "paused")) {
    const oldest = waitedMs >= stuckMs ? `, the oldest for ${spanText(waitedMs)}` : "";
    const jobs =
      counts.waiting > 0
        ? `${counted(counts.waiting, "job is", "jobs are")} waiting${oldest}.`
        : "A job is due.";
    problems.push({
      severity: lacksWorker ? "error" : "warning",
      area,
      name,
      message: `${jobs} ${reason.message}`,
    });
  }
  if (queue.failedUndos) {
    const jobs = counted(queue.failedUndos, "job has", "jobs have");
    const message = `${jobs} failed to undo some steps. A retry continues the undoing.`;
    problems.push({ severity: "error", area, name, message });
  }
  if (lastFailedAt !== undefined && now - lastFailedAt < failingMs) {
    const jobs = counted(counts.failed, "job has", "jobs have");
    problems.push({
      severity: "warning",
      area,
      name,
      message: `${jobs} failed, the latest ${spanText(now - lastFailedAt)} ago.`,
    });
  }
  return problems;
}

export function failingProblems(queue: MeasuredQueue, now: number): Problem[] {
  const { kind: area, name, totals, backingOff = 0 } = queue;
  if (!isFailing(totals.trend, queue, now)) return [];
  const latest = `the latest failed ${spanText(now - totals.trend.failedAt)} ago`;
  const jobs =
    backingOff > 0 ? ` ${counted(backingOff, "job is", "jobs are")} backing off; ${latest}.` : "";
  return [{ severity: "error", area, name, message: `Most attempts fail.${jobs}` }];
}

export function scheduleProblems({ name, state, error, missedAt }: ScheduleInfo): Problem[] {
  const cause =
    state === "running" ? "The run before it is still going." : "No process has run it.";
  const ends: Partial<Record<ScheduleInfo["state"], string>> = {
    failed: `The last run failed: ${error}`,
    "timed out": "The last run timed out",
    stopped: "The process of the last run ended during it",
    unreadable: `Its record cannot be read: ${error}`,
  };
  return [
    ...when(
      missedAt !== undefined,
      "error",
      "schedule",
      `It has missed its time of ${timeText(missedAt ?? 0)}. ${cause}`,
    ),
    ...when(state in ends, "warning", "schedule", sentence(ends[state])),
  ].map((problem) => ({ ...problem, name }));
}

export function outageProblem({ area, name, isStopped, error }: Outage): Problem {
  const who = area === "schedule" ? "The schedule" : "A worker";
  const what = isStopped ? "has stopped" : "cannot work, and keeps trying";
  const why = error instanceof Error ? error.message : String(error);
  return {
    severity: "error",
    area,
    name,
    message: sentence(`${who} in this process ${what}: ${why}`),
  };
}

/** Describes a lock that has waiters. An election normally has some. */
export function contentionOf(
  lock: LockInfo,
): { readonly name: string; readonly message: string }[] {
  const {
    kind,
    name,
    holders: [holder],
    waiters,
  } = lock;
  if (kind === "election" || holder === undefined || waiters.length === 0) return [];
  const { process, elapsedMs } = holder;
  const who = process ? `${process.name} (pid ${process.pid} on ${process.machine})` : "A process";
  const holds = elapsedMs === undefined ? "holds it" : `has held it for ${spanText(elapsedMs)}`;
  const waiting = counted(waiters.length, "caller is", "callers are");
  return [{ name, message: `${who} ${holds}, and ${waiting} waiting.` }];
}

export function lockProblems(lock: LockInfo): Problem[] {
  return lock.isStuck
    ? contentionOf(lock).map((one) => ({ severity: "warning", area: "lock", ...one }))
    : [];
}

function when(
  holds: boolean,
  severity: Problem["severity"],
  area: Problem["area"],
  message: string,
): Problem[] {
  return holds ? [{ severity, area, message }] : [];
}

/** Turns an error's message into a sentence. */
export function sentence(text = ""): string {
  return text.charAt(0).toUpperCase() + text.slice(1) + (text.endsWith(".") ? "" : ".");
}

export function spanText(ms: number): string {
  if (ms < 120_000) return `${Math.max(0, Math.floor(ms / 1_000))} s`;
  return ms < 7_200_000 ? `${Math.floor(ms / 60_000)} min` : `${Math.floor(ms / 3_600_000)} h`;
}
