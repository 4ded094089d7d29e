/*
 * The failed attempts of a job, in its record. Keys of their own would outlive the job whenever a worker
 * of 0.3.0 or an exchange removes it. `error` stays the latest error, as 0.3.0 expects.
 */
import type { AttemptInfo } from "../api/inspection-types.ts";
import { truncated } from "../api/job-errors.ts";
import type { JobError } from "../api/job-types.ts";
import type { EarlierFailure, JobRecord } from "./job-record.ts";

/** A record is rewritten at each attempt, so it keeps few earlier failures, and the start of each. */
const earlierMax = { failures: 9, chars: 4_500, messageBytes: 300, stackBytes: 900 };

type FailureFields = Pick<JobRecord, "error" | "failure" | "earlier">;

/** Returns the fields that note a failure. `record` counts the attempt and has its start. */
export function withFailure(record: JobRecord, error: JobError, endedAt: number): FailureFields {
  const { attempts: attempt, startedAt } = record;
  const before = failuresOf(record, attempt - 1);
  return { error, failure: { attempt, startedAt, endedAt }, earlier: packed(before) };
}

/** Returns the stored failures, oldest first. */
export function readFailures(record: JobRecord): AttemptInfo[] {
  return failuresOf(record, record.attempts - Number(record.state === "completed"));
}

/** `failedAttempts` is the number of attempts that have failed since the job was added or retried. */
function failuresOf({ error, failure, earlier }: JobRecord, failedAttempts: number): AttemptInfo[] {
  if (error === undefined) return [];
  // A worker of 0.3.0 replaces the error, and leaves the times of an older one.
  const isCurrent = failure !== undefined && failure.attempt >= failedAttempts;
  const last = isCurrent ? failure : { attempt: Math.max(1, failedAttempts) };
  let repeated: JobError | undefined;
  return [...(earlier ?? []), { ...last, error }].map((one: EarlierFailure) => {
    repeated = one.error ?? repeated;
    return {
      attempt: one.attempt,
      startedAt: one.startedAt,
      endedAt: one.endedAt,
      error: repeated,
    };
  });
}

function packed(failures: readonly AttemptInfo[]): EarlierFailure[] | undefined {
  const kept = failures.slice(-earlierMax.failures);
  for (; kept.length > 0; kept.shift()) {
    let previous: string | undefined;
    const stored = kept.map(({ error: whole, ...times }) => {
      const error = shortened(whole!);
      const text = JSON.stringify(error);
      const isRepeated = text === previous;
      previous = text;
      return isRepeated ? times : { ...times, error };
    });
    if (JSON.stringify(stored).length <= earlierMax.chars) return stored;
  }
  return undefined;
}

function shortened({ name, message, stack, step }: JobError): JobError {
  // The ellipsis of an earlier cut must not cause another.
  const cut = (text: string, bytes: number) =>
    text.endsWith("…") && truncated(text.slice(0, -1), bytes) === text.slice(0, -1)
      ? text
      : truncated(text, bytes);
  const start = { name, message: cut(message, earlierMax.messageBytes), ...(step && { step }) };
  return stack === undefined ? start : { ...start, stack: cut(stack, earlierMax.stackBytes) };
}
