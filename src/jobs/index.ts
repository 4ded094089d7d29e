/**
 * Durable background jobs, delivered at least once. Start with {@link queue}.
 * @module @d-engine/jobs
 */

export type {
  FailureGroup,
  FailureReport,
  FailuresOptions,
  RetryAllOptions,
  RunAllNowOptions,
} from "./api/failure-types.js";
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
  StepContext,
  StepDefaults,
  StepOptions,
  StepResult,
  UndoContext,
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
export {
  JobCanceledError,
  JobFailedError,
  PermanentFailure,
  RetryLater,
  StepFailedError,
} from "./api/job-errors.js";
export type {
  AddManyOptions,
  AddOptions,
  AddResult,
  CancelOptions,
  ChangeOptions,
  FollowOptions,
  GroupLimits,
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
  JobUndo,
  JobWait,
  JobWorker,
  ListOptions,
  NewJob,
  PostOptions,
  QueueOptions,
  QueueSettings,
  Retention,
  RetryOptions,
} from "./api/job-types.js";
export type { OutputEvent, OutputOptions } from "./api/output-types.js";
export { Queue, queue } from "./api/queue.js";
export type {
  JobSchedule,
  JobScheduleOptions,
  SchedulePage,
  SchedulesOptions,
} from "./api/schedule-types.js";
export type { SearchOptions, SearchPage } from "./api/search-types.js";
export type { BatchOptions, Worker, WorkerStats, WorkOptions } from "./api/worker-types.js";
