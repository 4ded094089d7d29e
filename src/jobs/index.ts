/**
 * Durable background jobs, delivered at least once. Start with {@link queue}.
 * @module d-engine/jobs
 */

export type {
  BulkOptions,
  FailureGroup,
  FailureReport,
  FailuresOptions,
  RetryAllOptions,
  RunAllNowOptions,
} from "./api/failure-types.ts";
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
} from "./api/handler-types.ts";
export type {
  AttemptInfo,
  ChildInfo,
  JobDetails,
  QueueMinute,
  QueueStatus,
  StepInfo,
  WorkerInfo,
} from "./api/inspection-types.ts";
export {
  JobCanceledError,
  JobFailedError,
  PermanentFailure,
  RetryLater,
  StepFailedError,
} from "./api/job-errors.ts";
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
} from "./api/job-types.ts";
export type { OutputEvent, OutputOptions } from "./api/output-types.ts";
export { Queue, queue } from "./api/queue.ts";
export type {
  JobSchedule,
  JobScheduleOptions,
  SchedulePage,
  SchedulesOptions,
} from "./api/schedule-types.ts";
export type { SearchOptions, SearchPage } from "./api/search-types.ts";
export type { BatchOptions, Worker, WorkerStats, WorkOptions } from "./api/worker-types.ts";
