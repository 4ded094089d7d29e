import { isDeepStrictEqual } from "node:util";
import { type Claimed, type Evidence, nameOf, timeOf } from "./evidence.ts";
import type { Journal, Run, Stretch } from "./journal.ts";
import { isFinished, type StoredJob } from "./timeline.ts";

/** A worker waits this long for a handler that it has aborted. */
const abortGraceMs = 5_000;
/** Without faults, every process acts on new settings within this time. */
const settingsLagMs = 500;

/** Checks that no group exceeds its concurrency or its rate, and that a pause holds. */
export function checkLimits(evidence: Evidence): void {
  checkClaims(evidence);
  checkOverlaps(evidence, checkAdmissions(evidence));
  checkRates(evidence);
}

/** Whether a job has been claimed, and counts toward its group's concurrency until it finishes. */
export function isInProgress(job: StoredJob): boolean {
  return !isFinished(job) && (job.claim !== undefined || job.record.hasSlot === true);
}

function checkClaims({ claims, judge }: Evidence): void {
  for (const { job, moment } of claims) {
    const { config, jobs } = moment.after;
    const what = `${nameOf(job)} is claimed at revision ${moment.revision}`;
    if (config.isPaused) judge.report("limits", `${what}, in a paused queue`);
    const active = [...jobs.values()].filter(({ claim }) => claim).length;
    if (active > (config.concurrency ?? active))
      judge.report("limits", `${what}, beyond the queue's concurrency`);
  }
}

/** Returns the concurrency under which the job of each claim was admitted. A lower limit stops no job. */
function checkAdmissions(evidence: Evidence): Map<Claimed, number> {
  const { moments, claims, journal, judge } = evidence;
  const changes = moments.filter(({ before, after }) => before.config !== after.config);
  const limits = new Map<Claimed, number>();
  const ofJobs = new Map<string, number>();
  const lastClaimsAt = new Map<string, number>();
  for (const claimed of claims) {
    const { job, moment } = claimed;
    const { group, hasSlot, addedAt } = job.record;
    if (group === undefined) continue;
    if (!hasSlot) {
      // The job was admitted after its add, and after the claim of the job before it.
      const since = Math.max(addedAt, lastClaimsAt.get(group) ?? 0);
      const former = changes
        .filter(
          ({ revision, at }) =>
            revision < moment.revision && journal.calmMs(at, since) < settingsLagMs,
        )
        .map(({ before }) => before.config.groupConcurrency);
      const limit = Math.max(moment.after.config.groupConcurrency, ...former);
      const taken = [...moment.after.jobs.values()].filter(
        (one) => one.record.group === group && isInProgress(one),
      );
      if (taken.length > limit) {
        const what = `group ${group} has ${taken.map(nameOf).join(", ")} in progress`;
        judge.report("limits", `${what} at revision ${moment.revision}, with a limit of ${limit}`);
      }
      if (taken.length === limit && limit > 1) judge.count("groups at a concurrency above 1");
      ofJobs.set(job.id, limit);
      lastClaimsAt.set(group, moment.at);
    }
    limits.set(claimed, ofJobs.get(job.id)!);
  }
  return limits;
}

/** Checks the handlers themselves, which could outlast their claims. */
function checkOverlaps(evidence: Evidence, limits: ReadonlyMap<Claimed, number>): void {
  const { journal, judge } = evidence;
  const claimOf = ({ run }: Stretch) => evidence.claimOf(run);
  const sets = Map.groupBy(journal.stretches, ({ run }) => run.group ?? run.id);
  for (const stretches of sets.values()) {
    for (const { fromStep, fromAt, run } of stretches) {
      const working = stretches.filter(
        (one) =>
          one.fromStep <= fromStep && fromStep < one.toStep && !isGivenUp(journal, one.run, fromAt),
      );
      const newest = Math.max(...working.map((one) => one.run.token));
      const owners = working.filter((one) => claimOf(one).workerGoneRevision > newest);
      const limit = Math.max(1, ...owners.map((one) => limits.get(claimOf(one)) ?? 1));
      const ids = new Set(owners.map((one) => one.run.id));
      if (owners.length <= limit && ids.size === owners.length) continue;
      const what = `${owners.map((one) => one.run.name).join(", ")} of group ${run.group}`;
      judge.report("limits", `${what} run at ${timeOf(fromAt)}, with a limit of ${limit}`);
    }
  }
}

/** A closing worker that runs out of time does not wait for its handlers. */
function isGivenUp({ workers }: Journal, { site, abort, startedAt }: Run, at: number): boolean {
  const worker = workers.findLast((one) => one.site === site && one.openedAt <= startedAt)!;
  if (site.endedAt <= at || worker.givesUpAt <= at) return true;
  if (abort?.code === "CLOSED") return true;
  return abort !== undefined && at - abort.at >= abortGraceMs - 1;
}

/** Counts the starts under one rate. Those close to a change may have been under the other. */
function checkRates({ moments, claims, journal, judge }: Evidence): void {
  const changes = moments.filter(
    ({ before, after }) => !isDeepStrictEqual(before.config.groupRate, after.config.groupRate),
  );
  for (const [index, { revision, after }] of changes.entries()) {
    const [rate, next] = [after.config.groupRate, changes[index + 1]];
    if (rate === undefined) continue;
    const runs = claims.flatMap(({ run }) => {
      if (run?.group === undefined || run.token < revision) return [];
      const isBeforeNext =
        next === undefined ||
        (run.token < next.revision && journal.calmMs(run.startedAt, next.at) > settingsLagMs);
      return isBeforeNext ? [run] : [];
    });
    runs.sort((a, b) => a.startedAt - b.startedAt);
    for (const [group, starts] of Map.groupBy(runs, (run) => run.group)) {
      for (const [at, last] of starts.slice(rate.max).entries()) {
        const { startedAt } = starts[at]!;
        const spanMs = last.startedAt - startedAt;
        if (spanMs < 1.5 * rate.perMs) judge.count("starts at a group's rate");
        if (spanMs >= rate.perMs) continue;
        const what = `group ${group} has ${rate.max + 1} starts from ${timeOf(startedAt)} to ${timeOf(last.startedAt)}`;
        judge.report("limits", `${what}, with a rate of ${rate.max} in ${rate.perMs} ms`);
      }
    }
  }
}
