import type { CallOptions } from "../../client/api/client-types.ts";
import { describeError } from "../api/job-errors.ts";
import { isBackingOff, stepBackoffs } from "../store/backoff.ts";
import type { QueueReader } from "../store/draft.ts";
import { readFailures } from "../store/failure-log.ts";
import { type JobRecord, parse, type StoredJob } from "../store/job-record.ts";
import type { StepEntry } from "../store/journal-entry.ts";
import { type Failure, failingSince } from "./scan/failure-kind.ts";

/** An entry has up to about 30 KB, and a job may have thousands. */
const entriesPerRead = 200;

/** Reads why each job has failed or backs off. `bytes` is how much that took. */
export async function readCurrentFailures(
  store: QueueReader,
  jobs: readonly StoredJob[],
  options?: CallOptions,
): Promise<{ failures: Failure[]; bytes: number }[]> {
  const results = jobs.map(({ record }) => ({ failures: ownFailures(record), bytes: 0 }));
  const waits = jobs.flatMap(({ id, record }, at) =>
    stepBackoffs(record).map((wait) => ({ ...wait, id, result: results[at]! })),
  );
  while (waits.length > 0) {
    const part = waits.splice(0, entriesPerRead);
    const keys = part.map(({ id, name }) => store.keys.entry(id, `step/${name}`));
    for (const [at, value] of (await store.values(keys, options)).entries()) {
      const { name, failedAt, result } = part[at]!;
      if (value === undefined) continue;
      result.failures.push(...stepFailures(name, failedAt!, parse(value)));
      result.bytes += value.length;
    }
  }
  return results;
}

function ownFailures(record: JobRecord): Failure[] {
  const { state, waits, failedStep, finishedAt, startedAt, addedAt } = record;
  const error = record.undo?.error ?? record.error;
  const isCurrent = state === "failed" || (waits === undefined && isBackingOff(record));
  if (error === undefined || !isCurrent) return [];
  const attempts = readFailures(record);
  // 0.3.0 did not store the end of an attempt, and 0.4.0 named only a step whose children had failed.
  const lastAt = attempts.at(-1)?.endedAt ?? finishedAt ?? startedAt ?? addedAt;
  const step = error.step ?? (state === "failed" ? failedStep : undefined);
  const firstAt = failingSince(attempts) ?? lastAt;
  return [{ error: step === undefined ? error : { ...error, step }, firstAt, lastAt }];
}

function stepFailures(step: string, lastAt: number, entry: StepEntry): Failure[] {
  const { error: stored, failures = 1, since = lastAt } = entry;
  if (stored === undefined) return [];
  // The stored stack has the lines for the code and the causes already.
  const error =
    "message" in stored
      ? { ...describeError(stored), ...(stored.stack && { stack: stored.stack }) }
      : describeError(stored.value);
  return [
    {
      error: { ...error, step, stepAttempt: failures },
      firstAt: failures === 1 ? lastAt : since,
      lastAt,
    },
  ];
}
