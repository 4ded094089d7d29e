import { isMarkedBackoff } from "../core/delay-mark.ts";
import type { JobRecord, StoredWait } from "./job-record.ts";

/** Whether a job is delayed because an attempt of the job, or of one of its steps, has failed. */
export function isBackingOff(record: JobRecord): boolean {
  return record.state === "delayed" && (isMarkedBackoff(record.key) ?? hasJustFailed(record));
}

/** Returns the waits of the steps whose last attempt has failed. */
export function stepBackoffs({ waits = [] }: JobRecord): StoredWait[] {
  return waits.filter(({ failedAt }) => failedAt !== undefined);
}

/** Decides for a job that 0.4.0 or earlier has delayed. Their steps have no attempts of their own. */
function hasJustFailed({ waits, attempts, error, failure, startedAt }: JobRecord): boolean {
  // `RetryLater` delays a job that has started since its last failure.
  const isPostponed = failure?.attempt === attempts && failure.startedAt !== startedAt;
  return waits === undefined && error !== undefined && attempts > 0 && !isPostponed;
}
