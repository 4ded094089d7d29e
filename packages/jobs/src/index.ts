/**
 * Durable background jobs, delivered at least once. Start with {@link queue}.
 * @module @d-engine/jobs
 */

export { JobFailedError, PermanentFailure } from "./api/job-errors.js";
export type {
  AddManyOptions,
  AddOptions,
  AddResult,
  Job,
  JobAttempt,
  JobCounts,
  JobError,
  JobHandler,
  JobInfo,
  JobOptions,
  JobPage,
  JobState,
  JobWorker,
  ListOptions,
  NewJob,
  QueueOptions,
  QueueSettings,
  Retention,
  Worker,
  WorkerStats,
  WorkOptions,
} from "./api/job-types.js";
export { Queue, queue } from "./api/queue.js";
