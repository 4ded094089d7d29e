import { isInProgress } from "./check-limits.ts";
import { type Evidence, nameOf } from "./evidence.ts";
import { isFinished, type Rate, type State, type StoredJob } from "./timeline.ts";

interface RateUse {
  readonly group: string | undefined;
  readonly at: number;
  /** The period of its group's rate then. A shorter period does not end the use any sooner. */
  readonly groupMs: number;
}

/** A start counts toward a rate a little longer than `perMs`. */
const permitSlackMs = 500;

/**
 * Checks that no job waits while the limits allow it to start and a worker has room. So a group reaches its
 * concurrency, follows a change of its limits, and is not held up by another.
 */
export function checkStalls(evidence: Evidence): void {
  const { journal, claims } = evidence;
  const uses = rateUsesOf(evidence);
  const starts = Map.groupBy(uses, ({ group }) => group);
  // If a worker dies before it can report a start, the group must wait for the job to start again.
  const reported = journal.runs.filter((run) => !evidence.claimOf(run).isAbandoned);
  const firstStarts = new Map(reported.toReversed().map((run) => [run.id, run.startedAt]));
  const claimsOf = Map.groupBy(claims, ({ job }) => job.record.group);
  evidence.checkOverdue("stall", function* (state, at) {
    const { config } = state;
    const open = [...state.jobs.values()].filter((job) => !isFinished(job));
    yield* dueChores(evidence, state, open, at);
    if (!hasRoom(evidence, state, open, at) || isUsedUp(config.rate, uses, at, false)) return;
    for (const [group, jobs] of Map.groupBy(open, ({ record }) => record.group)) {
      if (group !== undefined && isUsedUp(config.groupRate, starts.get(group), at, true)) continue;
      const waiting = jobs.filter(({ record, claim }) => record.state === "waiting" && !claim);
      // A job that may have crashed its workers starts at a pace of its own.
      for (const job of waiting.filter(({ record }) => !record.crashes))
        if (group === undefined || job.record.hasSlot) yield `${nameOf(job)} is not claimed`;
      if (group === undefined || waiting.every(isInProgress)) continue;
      const begun = jobs.filter(isInProgress);
      const haveStarted = begun.every(({ id }) => (firstStarts.get(id) ?? Infinity) <= at);
      if (begun.length >= config.groupConcurrency || !haveStarted) continue;
      const count = claimsOf.get(group)?.findLastIndex(({ moment }) => moment.at <= at) ?? -1;
      yield `group ${group} does not continue after ${count + 1} claims`;
    }
  });
}

/** Names what any worker must do, whether or not it has a free slot. */
function* dueChores(evidence: Evidence, state: State, open: readonly StoredJob[], at: number) {
  if (evidence.journal.workersAt(at).length === 0) return;
  const parents = new Set(open.map(({ record }) => record.parent?.id));
  for (const job of open) {
    const { record, claim } = job;
    if (claim && !state.workers.has(claim.worker)) yield `${nameOf(job)} is not recovered`;
    if (record.state !== "delayed") continue;
    if (record.runAt! <= at) yield `${nameOf(job)} stays delayed after its time ${record.runAt}`;
    const awaitsChildren = record.waits?.some(({ kind, why }) => kind === "children" && !why);
    if (awaitsChildren && !parents.has(job.id)) yield `${nameOf(job)} waits for ended children`;
  }
}

function hasRoom({ journal }: Evidence, { config }: State, open: readonly StoredJob[], at: number) {
  if (config.isPaused) return false;
  const slots = journal.workersAt(at).reduce((sum, worker) => sum + worker.slots, 0);
  return open.filter(({ claim }) => claim).length < Math.min(slots, config.concurrency ?? slots);
}

/** An attempt also counts if it never starts, because its job is canceled or expires, or its worker dies. */
function rateUsesOf({ claims }: Evidence): RateUse[] {
  return claims.flatMap(({ job, moment, run, workerGoneRevision }, index) => {
    const next = claims.slice(index + 1).find((later) => later.job.id === job.id);
    const isHandedBack = !run && next !== undefined && next.moment.revision < workerGoneRevision;
    const groupMs = moment.after.config.groupRate?.perMs ?? 0;
    return isHandedBack
      ? []
      : { group: job.record.group, at: run?.startedAt ?? moment.at, groupMs };
  });
}

function isUsedUp(
  rate: Rate | null | undefined,
  uses: readonly RateUse[] | undefined,
  at: number,
  isOfGroup: boolean,
): boolean {
  if (!rate || uses === undefined) return false;
  const endOf = (use: RateUse) => use.at + Math.max(rate.perMs, isOfGroup ? use.groupMs : 0);
  return uses.filter((use) => use.at <= at && at < endOf(use) + permitSlackMs).length >= rate.max;
}
