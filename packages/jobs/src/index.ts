/**
 * Durable background jobs, delivered at least once. Start with {@link queue}.
 * @module @d-engine/jobs
 */

export type {
  BatchHandler,
  BatchJob,
  BatchResults,
  ChildJob,
  ChildOptions,
  ChildQueue,
  Job,
  JobAttempt,
  JobHandler,
  StepOptions,
  WaitForOptions,
} from "./api/handler-types.js";
export type {
  AttemptInfo,
  ChildInfo,
  JobDetails,
  QueueMinute,
  QueueStatus,
  StepInfo,
  WorkerInfo,
} from "./api/inspection-types.js";
export { JobFailedError, PermanentFailure, RetryLater } from "./api/job-errors.js";
export type {
  AddManyOptions,
  AddOptions,
  AddResult,
  ChangeOptions,
  FollowOptions,
  JobCounts,
  JobDefaults,
  JobError,
  JobEvent,
  JobEvents,
  JobInfo,
  JobOptions,
  JobPage,
  JobReason,
  JobState,
  JobWait,
  JobWorker,
  ListOptions,
  NewJob,
  QueueOptions,
  QueueSettings,
  Retention,
} from "./api/job-types.js";
export { Queue, queue } from "./api/queue.js";
export type { BatchOptions, Worker, WorkerStats, WorkOptions } from "./api/worker-types.js";
