/** Internals shared with the BullMQ backend, the console and the command line. Not for applications. */
export { isListOptions } from "./api/argument-checks.js";
export {
  checkFailures,
  checkListFilter,
  declareSearch,
  selectionOf,
} from "./api/selection-checks.js";
export { delayMark, isMarkedBackoff } from "./core/delay-mark.js";
export { atMost, ExchangeSupport, step, unchanged, variable } from "./core/exchanges.js";
export { LeaseShare, type LeaseTerms } from "./core/lease-share.js";
export { LIVE, type Membership, Presence, WORKERS, type WorkerCard } from "./core/presence.js";
export { QueueLog } from "./core/queue-log.js";
export { sessionOf } from "./core/queue-session.js";
export { LEAN_CHARS_MAX, usingReserve } from "./core/reserve.js";
export { newOrder, numberAt, sortable } from "./core/sortable.js";
export { isFailing } from "./history/failure-trend.js";
export { HistoryRecorder } from "./history/history-recorder.js";
export { readHistory } from "./history/read-history.js";
export type { HistorySource } from "./history/stored-history.js";
export { ATTEMPT_OUTCOMES, type QueueTotals, readTotals } from "./history/stored-totals.js";
export type {
  FullInspector,
  InspectedDetails,
  InspectedJob,
  InspectedState,
  QueueInspector,
} from "./inspect/queue-inspector.js";
export { cancelAllIn, startedAttempts } from "./inspect/queue-inspector.js";
export { readNewestWorker, readWorkers } from "./inspect/read-workers.js";
export {
  type Capacity,
  capacityReason,
  childrenReason,
  counted,
  delayReason,
  failedChildReason,
  failedReason,
  lostWorkerReason,
  overdueReason,
  rateText,
  timeText,
} from "./inspect/reasons.js";
export { countBackingOff } from "./inspect/scan/count-backing-off.js";
export { kindOf } from "./inspect/scan/failure-kind.js";
export { groupFailures } from "./inspect/scan/group-failures.js";
export type { JobSource, Matches, ScannedJob } from "./inspect/scan/job-source.js";
export { selectJobs } from "./inspect/scan/scan-records.js";
export { searchJobs } from "./inspect/scan/search-jobs.js";
export {
  BEFORE_ALL,
  groupCheck,
  ImportedJobs,
  journalOf,
  nextTimeOf,
  type QueuePair,
} from "./store/imported-jobs.js";
export { queueNames } from "./store/queue-names.js";
export { countSchedules, type QueueSummary, readQueues } from "./store/read-queues.js";
export { outputText } from "./worker/output/output-values.js";
