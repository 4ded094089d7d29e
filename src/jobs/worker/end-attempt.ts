import { EngineError, isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { isFull } from "../../client/api/retry.ts";
import { retryBackoff } from "../../coordination/internal/retry-backoff.ts";
import type { Carrier } from "../../coordination/transact/shared-commits.ts";
import type { Transaction } from "../../coordination/transact/transaction.ts";
import { PermanentFailure } from "../api/job-errors.ts";
import type { WorkOptions } from "../api/worker-types.ts";
import { pauseUntil } from "../store/configure.ts";
import type { Basis } from "../store/draft.ts";
import type { JobChanges } from "../store/job-changes.ts";
import { type ClaimedJob, changed } from "../store/job-record.ts";
import { countUnread } from "../store/mailbox.ts";
import { leanOutcome } from "../store/outcome.ts";
import type { QueueChange } from "../store/queue-change.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { causeOfUndoing } from "../store/undoing.ts";
import { park } from "../store/waits.ts";
import { withinHookLimit } from "./hook-limit.ts";
import { isWorthRetrying, WRITE_RETRIES_MAX } from "./retries.ts";
import type { RunningJob } from "./running-job.ts";
import type { Write } from "./steps/attempt-port.ts";
import { replayError } from "./steps/stored-error.ts";

/** What became of an attempt's outcome. It is `unknown` if a commit got no response. */
export type Ending = "recorded" | "canceled" | "lost" | "unknown";

/**
 * How much of an outcome is stored: all of it, all but the job's earlier failures, what the job reserve
 * of a full store covers, or only the `onComplete` writes, for which the finished job itself gives way.
 */
type Detail = "whole" | "latest" | "lean" | "writes";

function isLean(detail: Detail): boolean {
  return detail === "lean" || detail === "writes";
}

interface Progress {
  isInWrites: boolean;
  hasCommitted: boolean;
  /** The number of messages with which the job finishes. */
  unread: number;
}

/** How a worker takes part in the end of its attempts. */
export interface EndingHooks<Data> {
  readonly onFailed: WorkOptions<Data>["onFailed"];
  /** Called when a job has failed without the writes of `onFailed`. */
  onDroppedHook(id: string, error: unknown): void;
  /** Called when a job has finished with messages that it has not received. */
  onUnread(id: string, count: number): void;
}

/** Lets the first try of a transaction rely on what its worker knows, and share a commit. */
export interface Shortcut {
  readonly basis: Basis;
  readonly carrier: Carrier;
}

export interface FirstTry {
  readonly shortcut?: Shortcut;
  /** Whether an earlier commit of the outcome got no response. */
  readonly mayBeRecorded?: boolean;
}

/** The result of `endTogether`. For each attempt, `ends` has its ending and its number of unread messages. */
export type EndedTogether =
  | { readonly kind: "recorded"; readonly ends: readonly (readonly [Ending, number])[] }
  | { readonly kind: "refused" | "unknown" };

/** After this many conflicts, the attempts end one by one, so that only some of them are held up. */
const sharedTriesMax = 3;

/**
 * Records the outcomes of attempts that have no writes of the user in one transaction, together with what
 * `more` changes. Never rejects: the attempts meet the same error again when they end alone.
 */
export async function endTogether<Data>(
  store: QueueStore,
  all: readonly RunningJob<Data>[],
  { basis, carrier }: Shortcut,
  more: (change: QueueChange) => void,
): Promise<EndedTogether> {
  let tries = 0;
  const work = async (change: QueueChange, tx: Transaction): Promise<EndedTogether> => {
    if (++tries > sharedTriesMax) return { kind: "refused" };
    if (tries === 1) assume(change, basis, all);
    more(change);
    const commit = { change, changes: store.changesIn(tx), tx, detail: "whole" } as const;
    const ends = all.map(async (running) => {
      const progress = newProgress();
      const ending = await record({ running, onFailed: undefined }, commit, progress);
      return [ending, progress.unread] as const;
    });
    return { kind: "recorded", ends: await Promise.all(ends) };
  };
  try {
    return await store.change(work, all[0]?.claim.membership.lease.lost, carrier);
  } catch (error) {
    return { kind: isEngineError(error) && error.outcome === "rejected" ? "refused" : "unknown" };
  }
}

function assume<Data>(change: QueueChange, basis: Basis, all: readonly RunningJob<Data>[]): void {
  change.assumeBasis(basis);
  for (const running of all) {
    // A commit with the user's writes must be free of ranges to be merged.
    const isBare = running.hasStoredNothing && running.writes.length === 0;
    if (running.knowsJob) change.assumeJob(running.claim.job, isBare);
  }
}

function newProgress(): Progress {
  return { isInWrites: false, hasCommitted: false, unread: 0 };
}

/**
 * Records the outcome of an attempt in a transaction of its own, with the writes of `onComplete` or
 * `onFailed`, and with all that it means for other jobs. Retries for as long as the worker's lease lasts.
 *
 * @throws EngineError if the store refuses even to record a failure
 */
export async function endAttempt<Data>(
  store: QueueStore,
  running: RunningJob<Data>,
  hooks: EndingHooks<Data>,
  first: FirstTry,
): Promise<Ending> {
  const { lost } = running.claim.membership.lease;
  const backoff = retryBackoff(store.clock);
  let { shortcut, mayBeRecorded: isInDoubt = false } = first;
  let failedWrites = 0;
  let dropped: { readonly error: unknown } | undefined;
  while (!lost.aborted) {
    const progress = newProgress();
    const onFailed = dropped ? undefined : hooks.onFailed;
    const end = { running, onFailed, shortcut };
    shortcut = undefined;
    try {
      const ending = await recordWhatFits(store, end, progress);
      if (progress.unread > 0 && ending === "recorded")
        hooks.onUnread(running.claim.job.id, progress.unread);
      if (dropped && ending === "recorded")
        hooks.onDroppedHook(running.claim.job.id, dropped.error);
      return ending === "lost" && isInDoubt ? "unknown" : ending;
    } catch (error) {
      const isRefused = isEngineError(error) && error.outcome === "rejected" && !lost.aborted;
      isInDoubt ||= progress.hasCommitted && !isRefused;
      if (lost.aborted) break;
      const hasTriedEnough = progress.isInWrites && ++failedWrites > WRITE_RETRIES_MAX;
      if (hasTriedEnough || !isWorthRetrying(error, progress)) {
        const { kind } = running.outcome!;
        failedWrites = 0;
        if (kind === "completed" || kind === "parked")
          running.failInstead(progress.isInWrites ? error : refusalOf(error, kind));
        else if (writesOf(running, onFailed).length > 0) dropped = { error };
        else throw error;
        continue;
      }
      if (isFull(error)) running.onFull(error);
      await sleep(store.clock, backoff.nextMs(), { signal: lost }).catch(() => undefined);
    }
  }
  return isInDoubt ? "unknown" : "lost";
}

/** Returns the user's writes that commit with the outcome. */
function writesOf<Data>(
  running: RunningJob<Data>,
  onFailed: WorkOptions<Data>["onFailed"],
): readonly Write[] {
  if (running.outcome?.kind === "completed") return running.writes;
  if (!onFailed || !running.isFinalFailure) return [];
  const { record } = running.claim.job;
  const error = record.undo ? replayError(causeOfUndoing(record)) : running.error;
  return [(tx) => onFailed(tx, running.attempt, error)];
}

interface End<Data> {
  readonly running: RunningJob<Data>;
  readonly onFailed: WorkOptions<Data>["onFailed"];
  readonly shortcut?: Shortcut | undefined;
}

async function recordWhatFits<Data>(
  store: QueueStore,
  end: End<Data>,
  progress: Progress,
): Promise<Ending> {
  const { running } = end;
  const isCompleted = running.outcome?.kind === "completed";
  const hasWrites = isCompleted && running.writes.length > 0;
  const hasFailedBefore = running.claim.job.record.error !== undefined;
  const details: Detail[] = hasFailedBefore ? ["whole", "latest", "lean"] : ["whole", "lean"];
  if (hasWrites) details.push("writes");
  let { shortcut } = end;
  const commit = (detail: Detail, prepare?: (change: QueueChange) => void) => {
    const work = (change: QueueChange, tx: Transaction) => {
      if (shortcut !== undefined) assume(change, shortcut.basis, [running]);
      shortcut = undefined;
      prepare?.(change);
      return record(end, { change, changes: store.changesIn(tx), tx, detail }, progress);
    };
    return store.change(work, running.claim.membership.lease.lost, shortcut?.carrier);
  };
  for (let at = 0; ; at++) {
    const detail = details[at]!;
    if (isLean(detail) && owesResult(running))
      return await running.reserve.write(running.claim.job.id, (prepare) =>
        commit("latest", prepare),
      );
    try {
      const ending = await commit(detail);
      if (isLean(detail)) running.outcome = leanOutcome(running.outcome!);
      return ending;
    } catch (error) {
      // The store's limit on values may be too low for an error's stack.
      const mayShrink = !isCompleted || details[at + 1] === "latest";
      const isTooLarge = mayShrink && isEngineError(error, "INVALID_REQUEST");
      const mayFitWithLess = !progress.isInWrites && (isFull(error) || isTooLarge);
      if (!mayFitWithLess || at === details.length - 1) throw error;
    }
  }
}

/**
 * Whether the job must wait for free space, because a lean outcome would drop its result. A closing worker
 * cannot wait, and running the job again would be worse than losing a result that no parent needs.
 */
function owesResult<Data>({ outcome, claim, notices }: RunningJob<Data>): boolean {
  if (outcome?.kind !== "completed") return false;
  if (notices.isClosing && claim.job.record.parent === undefined) return false;
  return leanOutcome(outcome) !== outcome;
}

interface Commit {
  readonly change: QueueChange;
  readonly changes: JobChanges;
  readonly tx: Transaction;
  readonly detail: Detail;
}

async function record<Data>(
  { running, onFailed }: End<Data>,
  { change, changes, tx, detail }: Commit,
  progress: Progress,
): Promise<Ending> {
  const { claim, unsavedProgress } = running;
  const { id } = claim.job;
  progress.hasCommitted = false;
  const loaded = await change.load(id);
  if (loaded?.claim?.token !== claim.job.claim.token) return "lost";
  // A cancellation, or a write that was in flight at a timeout, may have changed what the outcome means.
  running.onRecordRead(loaded.record);
  const outcome = running.outcome!;
  const writes = writesOf(running, onFailed);
  if (!loaded.claim.entry.isCanceled && writes.length > 0) {
    progress.isInWrites = true;
    const hook = outcome.kind === "completed" ? "onComplete" : "onFailed";
    for (const write of writes)
      await withinHookLimit(
        change.store,
        hook,
        running.inContext(() => write(tx)),
      );
    await changes.settled();
    progress.isInWrites = false;
    change.mayEvict = true;
  }
  change.draft.require({ key: claim.membership.key, exists: true });
  change.mayDefer ||= loaded.record.group !== undefined;
  change.forgetsFailures = detail !== "whole";
  if (isLean(detail)) change.useReserve();
  else if (unsavedProgress !== undefined) await saveProgress(change, id, unsavedProgress);
  // The writes may have changed the job, or even removed that of a dead worker.
  const job = (await change.load(id)) as ClaimedJob | undefined;
  progress.hasCommitted = true;
  if (job?.claim === undefined) return "canceled";
  const finishes = outcome.kind === "completed" || running.isFinalFailure;
  progress.unread = finishes && job.record.hasMail ? await countUnread(change, id) : 0;
  if (detail === "writes") change.completeAndRemove(job, outcome);
  else if (outcome.kind === "parked") {
    const { lastSpan } = outcome;
    await park(
      change,
      lastSpan ? { ...job, record: changed(job.record, { lastSpan }) } : job,
      outcome.pause,
    );
  } else change.end(job, outcome);
  if (outcome.kind === "postponed" && outcome.pausesQueue) await pauseUntil(change, outcome.runAt);
  change.wakeIfLimited();
  return job.claim.entry.isCanceled ? "canceled" : "recorded";
}

async function saveProgress(change: QueueChange, id: string, json: string): Promise<void> {
  const key = change.store.keys.progress(id);
  const [job, stored] = await Promise.all([change.load(id), change.value(key)]);
  // The report's own write may have been in flight when the attempt ended.
  if (job === undefined || JSON.stringify(stored) === json) return;
  await change.extend(job);
  change.draft.put(key, json);
}

/** An invalid outcome, such as one with too large a result, would be refused again. */
function refusalOf(error: unknown, kind: "completed" | "parked"): unknown {
  if (!isEngineError(error, "INVALID_REQUEST")) return error;
  const what = kind === "parked" ? "waits" : "result or onComplete writes";
  return new PermanentFailure(`the job's ${what} were refused: ${error.message}`, { cause: error });
}

/** The error for an attempt whose outcome was not recorded, or may not have been. */
export function unrecorded(ending: "lost" | "unknown", id: string): EngineError {
  const job = `job ${JSON.stringify(id)}`;
  if (ending === "lost") {
    return new EngineError(
      "LOCK_LOST",
      `the worker lost its lease and ${job}, which may run again`,
    );
  }
  const message = `the store did not confirm the end of ${job}; if it was not recorded, the job runs again`;
  return new EngineError("OUTCOME_UNKNOWN", message);
}
