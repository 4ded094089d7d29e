import { isFull } from "@d-engine/client/internal";
import type { Transaction } from "@d-engine/coordination";
import { isPassing, retryBackoff } from "@d-engine/coordination/internal";
import { EngineError, isEngineError, sleep } from "@d-engine/core";
import { PermanentFailure } from "../api/job-errors.js";
import type { ClaimedJob } from "../store/job-record.js";
import { leanOutcome } from "../store/outcome.js";
import type { QueueChange } from "../store/queue-change.js";
import type { QueueStore } from "../store/queue-store.js";
import type { RunningJob } from "./running-job.js";

/** What became of an attempt's outcome. It is `unknown` if a commit got no response. */
export type Ending = "recorded" | "canceled" | "lost" | "unknown";

/**
 * How much of an outcome is stored: all of it, what the job reserve of a full store covers, or only the
 * `onComplete` writes, for which the finished job itself gives way.
 */
type Detail = "whole" | "lean" | "writes";

interface Progress {
  isInWrites: boolean;
  hasCommitted: boolean;
}

/** How often `onComplete` writes that throw a transient error are tried again. */
const writeRetriesMax = 5;

/**
 * Records the outcome of an attempt in a transaction of its own, with the job's `onComplete` writes
 * and the next admission of its group. Retries for as long as the worker's lease lasts. Calls `onFull`
 * whenever it has to wait for free space.
 *
 * @throws EngineError if the store refuses even to record a failure
 */
export async function endAttempt(
  store: QueueStore,
  running: RunningJob,
  onFull: (error: unknown) => void,
): Promise<Ending> {
  const { lost } = running.claim.membership.lease;
  const backoff = retryBackoff(store.clock);
  let isInDoubt = false;
  let failedWrites = 0;
  while (!lost.aborted) {
    const progress = { isInWrites: false, hasCommitted: false };
    try {
      const ending = await recordWhatFits(store, running, progress);
      return ending === "lost" && isInDoubt ? "unknown" : ending;
    } catch (error) {
      const isRefused = isEngineError(error) && error.outcome === "rejected" && !lost.aborted;
      isInDoubt ||= progress.hasCommitted && !isRefused;
      if (lost.aborted) break;
      const hasTriedEnough = progress.isInWrites && ++failedWrites > writeRetriesMax;
      if (hasTriedEnough || !isWorthRetrying(error, progress)) {
        if (running.outcome?.kind !== "completed") throw error;
        running.failInstead(progress.isInWrites ? error : refusalOf(error));
        continue;
      }
      if (isFull(error)) onFull(error);
      await sleep(store.clock, backoff.nextMs(), { signal: lost }).catch(() => undefined);
    }
  }
  return isInDoubt ? "unknown" : "lost";
}

function isWorthRetrying(error: unknown, { isInWrites }: Progress): boolean {
  // Waiting for a full queue would take up a slot that the queue needs in order to drain.
  if (isEngineError(error, "RATE_LIMITED") && error.message.includes("jobsMax")) return false;
  if (isEngineError(error, "WAIT_TIMEOUT")) return !isInWrites;
  return isPassing(error) || isEngineError(error, "SESSION_EXPIRED");
}

async function recordWhatFits(
  store: QueueStore,
  running: RunningJob,
  progress: Progress,
): Promise<Ending> {
  const isCompleted = running.outcome?.kind === "completed";
  const hasWrites = isCompleted && running.writes.length > 0;
  const details: Detail[] = hasWrites ? ["whole", "lean", "writes"] : ["whole", "lean"];
  for (let at = 0; ; at++) {
    const detail = details[at]!;
    try {
      const ending = await store.change(
        (change, tx) => record(running, { change, tx, detail }, progress),
        running.claim.membership.lease.lost,
      );
      if (detail !== "whole") running.outcome = leanOutcome(running.outcome!);
      return ending;
    } catch (error) {
      // The store's limit on values may be too low for an error's stack.
      const isTooLarge = !isCompleted && isEngineError(error, "INVALID_REQUEST");
      const mayFitWithLess = !progress.isInWrites && (isFull(error) || isTooLarge);
      if (!mayFitWithLess || at === details.length - 1) throw error;
    }
  }
}

async function record(
  { claim, outcome, writes }: RunningJob,
  { change, tx, detail }: { change: QueueChange; tx: Transaction; detail: Detail },
  progress: Progress,
): Promise<Ending> {
  progress.hasCommitted = false;
  const job = await change.load(claim.job.id);
  if (job?.claim?.token !== claim.job.claim.token) return "lost";
  const { isCanceled } = job.claim.entry;
  if (outcome?.kind === "completed" && !isCanceled && writes.length > 0) {
    progress.isInWrites = true;
    for (const write of writes) await write(tx);
    progress.isInWrites = false;
    change.mayEvict = true;
  }
  change.draft.require({ key: claim.membership.key, exists: true });
  if (detail !== "whole") change.useReserve();
  if (detail === "writes") change.completeAndRemove(job as ClaimedJob);
  else change.end(job as ClaimedJob, outcome!);
  change.wakeIfLimited();
  progress.hasCommitted = true;
  return isCanceled ? "canceled" : "recorded";
}

/** An invalid completion, such as one with too large a result, would be refused again. */
function refusalOf(error: unknown): unknown {
  if (!isEngineError(error, "INVALID_REQUEST")) return error;
  const message = `the job's result or onComplete writes were refused: ${error.message}`;
  return new PermanentFailure(message, { cause: error });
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
