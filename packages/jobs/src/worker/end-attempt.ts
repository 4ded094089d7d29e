import type { Transaction } from "@d-engine/coordination";
import { isPassing, retryBackoff } from "@d-engine/coordination/internal";
import { EngineError, isEngineError, sleep } from "@d-engine/core";
import { PermanentFailure } from "../api/job-errors.js";
import type { ClaimedJob } from "../store/job-record.js";
import type { QueueChange } from "../store/queue-change.js";
import type { QueueStore } from "../store/queue-store.js";
import type { RunningJob } from "./running-job.js";

/** What became of an attempt's outcome. It is `unknown` if a commit got no response. */
export type Ending = "recorded" | "canceled" | "lost" | "unknown";

/** How often `onComplete` writes that throw a transient error are tried again. */
const writeRetriesMax = 5;

/**
 * Records the outcome of an attempt in a transaction of its own, with the job's `onComplete` writes
 * and the next admission of its group. Retries for as long as the worker's lease lasts.
 *
 * @throws EngineError if the store refuses even to record a failure
 */
export async function endAttempt(store: QueueStore, running: RunningJob): Promise<Ending> {
  const { lost } = running.claim.membership.lease;
  const backoff = retryBackoff(store.clock);
  let isInDoubt = false;
  while (!lost.aborted) {
    const progress = { isInWrites: false, hasCommitted: false };
    try {
      const ending = await store.change(
        (change, tx) => record(running, change, tx, progress),
        lost,
      );
      return ending === "lost" && isInDoubt ? "unknown" : ending;
    } catch (error) {
      const isRefused = isEngineError(error) && error.outcome === "rejected" && !lost.aborted;
      isInDoubt ||= progress.hasCommitted && !isRefused;
      if (lost.aborted) break;
      const isTransient = isPassing(error) || isEngineError(error, "SESSION_EXPIRED");
      // Waiting for room would take up a slot that the queue needs in order to make room.
      const lacksRoom =
        isEngineError(error, "DISK_FULL") ||
        (isEngineError(error, "RATE_LIMITED") && error.retryAfterMs === undefined);
      const hasTriedEnough = progress.isInWrites && backoff.failures >= writeRetriesMax;
      const mustFail = !isTransient || lacksRoom || hasTriedEnough;
      if (mustFail && running.outcome?.kind === "completed") {
        running.failInstead(progress.isInWrites ? error : refusalOf(error));
      } else if (!isTransient && !isEngineError(error, "WAIT_TIMEOUT")) throw error;
      else await sleep(store.clock, backoff.nextMs(), { signal: lost }).catch(() => undefined);
    }
  }
  return isInDoubt ? "unknown" : "lost";
}

async function record(
  { claim, outcome, writes }: RunningJob,
  change: QueueChange,
  tx: Transaction,
  progress: { isInWrites: boolean; hasCommitted: boolean },
): Promise<Ending> {
  progress.hasCommitted = false;
  const job = await change.load(claim.job.id);
  if (job?.claim?.token !== claim.job.claim.token) return "lost";
  const { isCanceled } = job.claim.entry;
  if (outcome?.kind === "completed" && !isCanceled) {
    progress.isInWrites = true;
    for (const write of writes) await write(tx);
    progress.isInWrites = false;
  }
  change.draft.require({ key: claim.membership.key, exists: true });
  change.end(job as ClaimedJob, outcome!);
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
