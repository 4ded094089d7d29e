import { type History, isFinal, type JobHistory, type Run, type Violation } from "./history.ts";
import type { Finished } from "./journal.ts";
import { type PlannedJob, VALUE_BYTES_MAX } from "./plan.ts";

const rules = {
  add: "an add fails only for its size, a full store or a kill",
  refused: "a refused add never runs",
  runs: "an acknowledged job runs to its end",
  final: "a success is final",
  attempts: "only a kill costs an attempt",
  outcome: "the stored outcome is the handler's",
  kept: "a finished job is kept as configured",
} as const;

type Finding = readonly [rule: keyof typeof rules, what: string];
type Stored = Exclude<Finished, { state: "gone" }>;

/** Judges what has happened to each job. Jobs that are still unfinished are not held against it. */
export function checkJobs(history: History): Violation[] {
  const ofJobs = [...history.jobs.values()].flatMap((job) =>
    [...checkAdd(job, history), ...checkRuns(job, history), ...checkEnd(job, history)].map(
      ([rule, what]) => ({ rule: rules[rule], message: `${job.planned.name} ${what}` }),
    ),
  );
  const ofKills = [...checkLostClaims(history)].map((message) => ({
    rule: rules.attempts,
    message,
  }));
  return [...ofJobs, ...ofKills];
}

/**
 * Returns a job that has been due since before `sinceMs`, and a worker that has had a free slot
 * and done nothing for as long. A job whose end was never stored counts as due.
 */
export function findWaiting(
  history: History,
  sinceMs: number,
): { readonly job: JobHistory; readonly pid: number } | undefined {
  const [pid] =
    [...history.workers].find(([, one]) => one.running < one.slots && one.activeMs < sinceMs) ?? [];
  if (pid === undefined) return undefined;
  const open = [...history.jobs.values()].filter(({ id, seen }) => id !== undefined && !seen);
  const isDue = (job: JobHistory) => dueMs(job, history) < sinceMs;
  const busyGroups = new Set(
    [...history.jobs.values()]
      .filter((job) => job.id !== undefined && !isDue(job))
      .map(({ planned }) => planned.group),
  );
  busyGroups.delete(undefined);
  const job = open.find((one) => isDue(one) && !busyGroups.has(one.planned.group));
  return job && { job, pid };
}

function dueMs({ planned, add, runs }: JobHistory, history: History): number {
  const last = runs.at(-1);
  if (last === undefined) return add!.atMs + planned.delayMs;
  if (last.end !== undefined) return last.end.atMs + planned.backoffMs;
  return history.wasKilled(last.pid) ? last.startMs : Number.POSITIVE_INFINITY;
}

/** Any kill can excuse a single claim that never reached a handler, but not any number of them. */
function* checkLostClaims(history: History): Generator<string> {
  let lost = 0;
  for (const { runs, seen } of history.jobs.values()) {
    const stored = seen === undefined || seen.stored.state === "gone" ? 0 : seen.stored.claims;
    lost += Math.max(stored, runs.at(-1)?.claim ?? 0) - runs.length;
  }
  const slots = history.kills.reduce((sum, kill) => sum + kill.slots, 0);
  if (lost > slots)
    yield `${lost} claims reached no handler, but killed workers had ${slots} slots`;
  for (const { code, message } of history.reports) {
    const [, blamed] = /process (\d+)/.exec(message) ?? [];
    if (code === "LOCK_LOST" && blamed && !history.wasKilled(Number(blamed))) {
      yield `a living worker was taken for dead: ${message}`;
    }
  }
}

function* checkAdd(job: JobHistory, history: History): Generator<Finding> {
  const { planned, add, addingMs, runs, seen } = job;
  const isTooLarge = planned.dataBytes + 2 > VALUE_BYTES_MAX;
  const size = `with ${planned.dataBytes} bytes`;
  if (add?.kind === "added" && isTooLarge) yield ["add", `was accepted ${size}`];
  if (add?.kind !== "notAdded") return;
  const isExplained =
    (add.code === "INVALID_REQUEST" && isTooLarge) ||
    (add.code === "DISK_FULL" && !history.plan.hasRoom) ||
    history.killsBetween(addingMs!, add.atMs) > 0;
  if (!isExplained) yield ["add", `${size} was not added: ${add.code}: ${add.message}`];
  if (add.isRefused && (runs.length > 0 || (seen && seen.stored.state !== "gone"))) {
    yield ["refused", `was refused with ${add.code}, but stored`];
  }
}

function* checkRuns(job: JobHistory, history: History): Generator<Finding> {
  const { planned, runs, addingMs, seen } = job;
  for (const [at, run] of runs.entries()) {
    const before = runs[at - 1];
    // A process can be killed between a claim and the handler, so any kill excuses one claim.
    const kills = history.killsBetween(before?.startMs ?? addingMs!, run.startMs);
    const skipped = run.claim - (before?.claim ?? 0) - 1;
    // In `queue()`, a crash in the last attempt may be excused (rule: crash-suspects).
    const mayRepeat =
      history.plan.api === "queue" &&
      before?.attempt === planned.attempts &&
      planned.attempts > 1 &&
      history.wasKilled(before.pid, run.startMs);
    if (skipped < (mayRepeat ? -1 : 0) || skipped > kills) {
      yield ["attempts", `went from claim ${before?.claim ?? 0} to ${run.claim} in ${kills} kills`];
    }
    if (run.attempt > planned.attempts) {
      yield ["attempts", `ran attempt ${run.attempt} of ${planned.attempts}`];
    }
    if (history.plan.api === "bullmq" && !mayFollow(run, before, history)) {
      yield ["attempts", `went from attempt ${before?.attempt ?? 0} to ${run.attempt}`];
    }
    if (before === undefined) continue;
    if (seen !== undefined && at >= seen.runs) {
      yield ["final", `ran again after it was found ${seen.stored.state}`];
    } else if (history.wasKilled(before.pid, run.startMs)) continue;
    else if (before.end === undefined || before.end.atMs > run.startMs) {
      yield ["attempts", `was taken from process ${before.pid}, which was still running it`];
    } else if (before.end.kind === "returned") {
      const result = `${planned.resultBytes ?? 0} bytes`;
      yield ["final", `ran again after it had returned ${result} in a process that lived on`];
    }
  }
}

/** BullMQ counts an attempt only when its failure is stored. */
function mayFollow(run: Run, before: Run | undefined, history: History): boolean {
  const counted = run.attempt - (before?.attempt ?? 1);
  if (before?.end === undefined) return counted === 0;
  // Running again after a success breaks another rule.
  if (before.end.kind === "returned") return true;
  return counted === 1 || (counted === 0 && history.wasKilled(before.pid, run.startMs));
}

function* checkEnd(job: JobHistory, history: History): Generator<Finding> {
  const { planned, add, addingMs, runs, seen } = job;
  const last = runs.at(-1);
  if (seen === undefined || (last === undefined && add?.kind !== "added")) return;
  const { stored } = seen;
  const { api, hasRoom, keep } = history.plan;
  const kills = history.killsBetween(last?.startMs ?? addingMs!, seen.atMs);
  const hasEnded = last !== undefined && isFinal(planned, last);
  const isSettled = hasEnded && !history.wasKilled(last.pid, seen.atMs);
  // In `queue()`, kills can use up the attempts.
  const left = planned.attempts - (last?.attempt ?? 0);
  const mayHaveCrashed = api === "queue" && !isSettled && kills > 0 && left <= kills;
  if (stored.state !== "gone" && !stored.hasItsData) yield ["outcome", "is stored with other data"];
  if (mayHaveCrashed && stored.state !== "completed") {
    if (stored.state === "gone" || stored.claims === planned.attempts) return;
  }
  if (!hasEnded) {
    const why = stored.state === "failed" ? ` with ${stored.errorText}` : "";
    const ran = `${runs.length} of ${planned.attempts} attempts and ${kills} kills`;
    yield ["runs", `is ${stored.state} after ${ran}${why}`];
  } else if (stored.state !== "gone") yield* checkOutcome(planned, last, stored, history);
  else {
    // `queue()` makes room by removing completed jobs.
    const isSafe = (state: string) => state === "failed" || api === "bullmq" || hasRoom;
    const isKept = statesAfter(planned, last).every(
      (state) => keep[state].kind === "all" && isSafe(state),
    );
    if (isKept) yield ["kept", "is gone"];
  }
}

function* checkOutcome(
  planned: PlannedJob,
  last: Run,
  stored: Stored,
  history: History,
): Generator<Finding> {
  const { api, hasRoom: isRoomy } = history.plan;
  const hasReturned = last.end?.kind === "returned";
  const did = hasReturned ? `returned ${planned.resultBytes ?? 0} bytes` : "threw";
  if (!statesAfter(planned, last).includes(stored.state)) {
    const rule = stored.state === "failed" ? "final" : "outcome";
    return yield [rule, `${did}, but is ${stored.state} with the error ${stored.errorText}`];
  }
  if (stored.claims !== last.claim) {
    yield ["attempts", `ended in claim ${last.claim}, but has ${stored.claims} stored`];
  }
  if (!hasReturned) {
    if (stored.error === "other" || (stored.error === "cut" && isRoomy)) {
      yield ["outcome", `threw ${planned.errorBytes} bytes, but has the error ${stored.errorText}`];
    }
  } else if (stored.state === "completed" && stored.result !== "returned") {
    const isReported = history.reports.some(
      ({ pid, code }) => pid === last.pid && code === "DISK_FULL",
    );
    if (stored.result === "other" || isRoomy) {
      yield ["outcome", `${did}, but has the result ${stored.resultText}`];
    } else if (api === "bullmq" && !isReported && !history.wasKilled(last.pid)) {
      yield ["outcome", "lost its result, but its worker has emitted no DISK_FULL"];
    }
  }
}

/** Returns the states that a final run may lead to. A result shares its value with the record. */
function statesAfter(planned: PlannedJob, { end }: Run): Stored["state"][] {
  const { resultBytes = 0, errorBytes, failures } = planned;
  if (end?.kind === "threw" || resultBytes + 2 > VALUE_BYTES_MAX) return ["failed"];
  const recordBytesMax = 4_096 + Math.min(256 * 1_024, 2 * failures * (errorBytes + 2_048));
  return resultBytes + recordBytesMax > VALUE_BYTES_MAX ? ["completed", "failed"] : ["completed"];
}
