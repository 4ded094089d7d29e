/*
 * How a job's attempts are counted. A job that runs for months must not die of failures that lie far apart,
 * so progress gives its failed attempts back. The limit rises instead of the count falling, because handlers
 * and operators rely on every attempt having a number of its own.
 */
import type { JobRecord } from "./job-record.ts";

/** Returns the number of attempts that have failed since the job last made progress. */
export function failuresInARow({ attempts, attemptsEarned = 0, undo }: JobRecord): number {
  return undo?.state === "running" ? (undo.failures ?? 0) : Math.max(0, attempts - attemptsEarned);
}

/** Returns the fields that change when a job stores a new step, or finishes an undo. */
export function afterProgress(record: JobRecord): Partial<JobRecord> {
  const { attempts, attemptsMax, undo } = record;
  if (undo?.state === "running")
    return { ...noCrashes, undo: { state: "running", isCanceled: undo.isCanceled } };
  return {
    ...noCrashes,
    attemptsMax: attemptsMax + failuresInARow(record),
    attemptsEarned: attempts,
  };
}

/** Returns the number of attempts that the job was added with. */
export function givenAttempts({ attemptsMax, attemptsEarned = 0 }: JobRecord): number {
  return attemptsMax - attemptsEarned;
}

/** Returns the fields that give a job all its attempts again. */
export function freshAttempts(record: JobRecord): Partial<JobRecord> {
  const attemptsMax = givenAttempts(record);
  return { ...noCrashes, attempts: 0, attemptsMax, attemptsEarned: undefined };
}

const noCrashes = { crashes: undefined, excused: undefined, startedLast: undefined };
