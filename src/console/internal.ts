/** Shared with the command line. Not a public API: it may change in any release. */

export { signalValue } from "./api/queue-calls.js";
export type {
  ProcessEntry,
  ProcessesAnswer,
  ScheduleEntry,
} from "./api-types.js";
export { DirectoryConsole } from "./directory-console.js";
export type { Health, Problem } from "./health/health-types.js";
export { storeProblems } from "./health/problems.js";
export { readHealth, within } from "./health/read-health.js";
export { readSettingProblems } from "./health/setting-problems.js";
export { JOB_METRICS } from "./metrics/job-metric-table.js";
export { nodeJobMetrics } from "./metrics/node-job-metrics.js";
export { readJobMetrics } from "./metrics/read-job-metrics.js";
export { MountedConsole } from "./mounted/mounted-console.js";
export { MountedStore } from "./mounted/mounted-store.js";
export type { AnyQueueStatus, QueueKind, QueueRef } from "./queue-types.js";
export {
  inspectorOf,
  misspellingHint,
  QUEUE_STATES,
  readQueueList,
  readQueueStatus,
  readSchedulingQueues,
} from "./queues/queue-catalog.js";
export { clientStore } from "./store/client-store.js";
export { readProcesses } from "./store/read-processes.js";
export { readScheduleList } from "./store/read-schedule-list.js";
export type { Store } from "./store/store.js";
