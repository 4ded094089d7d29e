/** Shared with the command line. Not a public API: it may change in any release. */
export type {
  ProcessEntry,
  ProcessesAnswer,
  ScheduleEntry,
} from "./api-types.js";
export { DirectoryConsole } from "./directory-console.js";
export { MountedConsole } from "./mounted/mounted-console.js";
export { QUEUE_METRICS, queueGauges } from "./queue-metrics.js";
export { clientStore } from "./store/client-store.js";
export { readProcesses } from "./store/read-processes.js";
export { readScheduleList } from "./store/read-schedule-list.js";
export type { Store } from "./store/store.js";
