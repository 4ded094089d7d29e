import { type Evidence, nameOf, timeOf } from "./evidence.ts";
import { isFinished, isUndoing, type StoredJob } from "./timeline.ts";

const DEADLINE_ERROR = "DeadlineExceededError";
/** A worker waits this long for a handler that it has aborted. */
const abortGraceMs = 5_000;

/** Checks that a job fails at its deadline unless its handler has ended, and never before. */
export function checkDeadlines(evidence: Evidence): void {
  checkRuns(evidence);
  checkFinishes(evidence);
  checkUndos(evidence);
  evidence.checkOverdue("deadlines", function* (state, at) {
    for (const job of state.jobs.values()) {
      const { deadline = Infinity } = job.record;
      if (at < deadline || isFinished(job) || isUndoing(job)) continue;
      const what = lateness(evidence, job, at);
      if (what !== undefined) yield `${nameOf(job)} ${what} after its deadline`;
    }
  });
}

/** Says what is left to do about an unfinished job whose deadline has passed, if a worker could do it. */
function lateness(evidence: Evidence, job: StoredJob, at: number) {
  const { claim } = job;
  if (claim === undefined) return evidence.hasWorker(at) ? `is ${job.record.state}` : undefined;
  const { run, isAbandoned } = evidence.claimOf({ id: job.id, token: claim.token });
  // The job of a dead worker waits for the end of its lease, and a commit may wait for free space.
  if (run === undefined || isAbandoned) return;
  if ((run.end?.at ?? Infinity) <= at) return;
  const { at: abortedAt = Infinity } = run.abort ?? {};
  if (at < abortedAt) return "runs without an abort";
  return at > abortedAt + abortGraceMs ? "stays active" : undefined;
}

function checkRuns(evidence: Evidence): void {
  const { journal, judge } = evidence;
  for (const run of journal.runs) {
    const { job } = evidence.claimOf(run);
    const { deadline } = job.record;
    if (run.deadline !== deadline)
      judge.report("deadlines", `${nameOf(job)} sees the deadline ${run.deadline}`);
    if (run.startedAt >= (deadline ?? Infinity) + 1 && !isUndoing(job))
      judge.report("deadlines", `${nameOf(job)} starts late, at ${timeOf(run.startedAt)}`);
    if (run.abort?.name === DEADLINE_ERROR && run.abort.at < (deadline ?? Infinity))
      judge.report("deadlines", `${nameOf(job)} is aborted early, at ${timeOf(run.abort.at)}`);
  }
}

function checkFinishes(evidence: Evidence): void {
  const { judge } = evidence;
  for (const { moment, before, after } of evidence.finishes()) {
    const { deadline = Infinity, state, error, finishedAt } = after.record;
    const what = `${nameOf(after)} has ${state} at revision ${moment.revision}`;
    const run = before.claim && evidence.claimOf({ ...before.claim, id: before.id }).run;
    if (state === "failed" && error!.name === DEADLINE_ERROR) {
      const place = before.claim
        ? "active"
        : (before.record.waits?.[0]?.kind ?? before.record.state);
      judge.count(`deadlines of jobs that are ${isUndoing(before) ? "undone" : place}`);
      if (Math.min(moment.at, finishedAt!) < deadline)
        judge.report("deadlines", `${what}, before its deadline`);
      const isInTime = run?.end?.hasReturned && run.end.at < deadline - 1;
      if (isInTime && !isUndoing(before))
        judge.report("deadlines", `${what}, although its handler returned in time`);
    } else if (run && !isUndoing(before)) {
      // A crash is noticed long after it has happened.
      const hasCrashed = after.record.crashes !== before.record.crashes;
      if (!hasCrashed && (run.end?.at ?? finishedAt!) >= deadline + 1)
        judge.report("deadlines", `${what}, although its handler outlasted the deadline`);
    }
  }
}

/** Checks that a job whose step has begun ends only by completing, or after its undo. */
function checkUndos({ moments, journal, judge }: Evidence): void {
  const stretches = Map.groupBy(journal.stretches, ({ run }) => run.id);
  for (const { jobs, revision, changes } of moments) {
    for (const { id, before, after } of jobs) {
      if (!before?.script.hasUndo || isFinished(before) || (after && !isFinished(after))) continue;
      const earlier = stretches.get(id)?.filter(({ run }) => run.token < revision) ?? [];
      const lastToken = (kind: string) =>
        Math.max(0, ...earlier.filter((one) => one.kind === kind).map(({ run }) => run.token));
      const isOwed = lastToken("step") > lastToken("undo");
      const what = `${nameOf(before)} ends at revision ${revision}`;
      // In a full store, a job may give way to the writes of its hook.
      if (
        after?.record.state === "completed" ||
        changes.some(({ key }) => key === `receipt/${id}`)
      ) {
        if (!isOwed) judge.report("deadlines", `${what}, completed without its step`);
      } else if (isOwed) judge.report("deadlines", `${what} without its undo`);
    }
  }
}
