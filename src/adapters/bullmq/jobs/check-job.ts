import { InvariantViolation } from "../../../base/invariant.ts";
import type { StoredJob } from "./stored-job.ts";

/**
 * Asserts what a job must satisfy when its draft is committed. Until then it may be between two states,
 * and the draft may rest on reads that are still missing.
 */
export function checkAtCommit(job: StoredJob): void {
  const { draft } = job;
  const jobs = draft.local(checkAtCommit, () => {
    const written = new Map<string, StoredJob>();
    draft.beforeCommit.push(() => written.forEach(checkJob));
    return written;
  });
  jobs.set(job.key, job);
}

function checkJob(job: StoredJob): void {
  const broken = job.exists ? brokenRule(job) : undefined;
  if (broken !== undefined)
    throw new InvariantViolation(`${job.record.index} BullMQ job ${job.jobKey}: ${broken}`);
}

function brokenRule({ draft, queue, id, record }: StoredJob): string | undefined {
  const { index, position, lock, finishedOn } = record;
  const isDeleted = (key: string) => draft.writes.has(key) && draft.writes.get(key) === undefined;
  if (index === undefined || position === undefined) return "it is in no index";
  if (isDeleted(queue.index[index] + position)) return "its key in the index is deleted";
  if (isDeleted(queue.of("data", id))) return "its data is deleted";
  if (lock !== undefined && index !== "active") return "it is locked";
  const isFinished = index === "completed" || index === "failed";
  if (isFinished !== (finishedOn !== undefined)) return "finishedOn contradicts its state";
  return undefined;
}
