/** Internals shared with the console, the adapters and job queues. Not for use by applications. */
export { type ListenEvent, type Listening, listen } from "./channel/listen.js";
export { type ClaimOptions, claim } from "./claim/claim.js";
export { addToKey } from "./counter/add-to-key.js";
export { PrefixFollower, type RecordChange } from "./follow/prefix-follower.js";
export { CopyGroup } from "./internal/copy-group.js";
export { atDate } from "./internal/date-alarm.js";
export { addDuration, countsIn, DURATION_BOUNDS_MS, type Durations } from "./internal/durations.js";
export {
  isFrameworkBuild,
  isFrameworkHelper,
  isSkippedByBuild,
} from "./internal/framework-build.js";
export { LazySignal } from "./internal/lazy-signal.js";
export { hasReplica, readReplica } from "./internal/local-reads.js";
export { type Outage, outagesOf, PartHealth } from "./internal/part-health.js";
export { isAccessError, isPassing } from "./internal/passing-errors.js";
export { refuseLossy } from "./internal/refuse-lossy.js";
export { retryBackoff, spread } from "./internal/retry-backoff.js";
export { registerCopy, stopAllCopies } from "./internal/running-copies.js";
export { closeScope, openScope, runInScope, type Scope, underLock } from "./internal/scopes.js";
export { Task, UNAWAITED_LOCK, withoutTaskFrames } from "./internal/task.js";
export { programDateMsOf, TestDate } from "./internal/test-date.js";
export { settlesWithin, WaitBounds } from "./internal/waiting.js";
export { describeHolder } from "./lock/break-lock.js";
export { LOCK_KINDS, readLockQueues, withLeases } from "./lock/list-locks.js";
export { checked } from "./map/codec.js";
export { type ProcessInfo, processLabel, processOf } from "./ownership/process-label.js";
export { timeOfId } from "./ownership/shared-lease.js";
export { checkLeaseTtl } from "./ownership/shared-lease-pool.js";
export { type ClientGate, gateOf, isPromised, StartGate } from "./promised/start-gate.js";
export {
  absentClient,
  configures,
  type EarlyCall,
  type Route,
  streams,
  waits,
  withClient,
} from "./promised/with-client.js";
export { isCheck, isClient } from "./recipe-checks.js";
export { recipePrefix, recipesRoot } from "./recipe-keys.js";
export { dateMsOf, internalsOf, loggerOf, pausedMsOf, runningOn, scopeOf } from "./recipe-ports.js";
export { inTurn } from "./records/update-turns.js";
export { type CronTimes, cronTimes } from "./schedule/cron-times.js";
export { type MeasuredSchedule, measureSchedules } from "./schedule/measure-schedules.js";
export { RUN_OUTCOMES } from "./schedule/run-totals.js";
export type { Attempt, CommitPart } from "./transact/attempt.js";
export {
  type Carrier,
  type Footprint,
  sendCommits,
  type UnsentCommit,
} from "./transact/shared-commits.js";
export { transactWith } from "./transact/transact.js";
export { Turn } from "./transact/turn.js";
export { checkIn } from "./validate/validator.js";
