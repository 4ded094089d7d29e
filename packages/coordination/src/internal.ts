/** Internals shared with the console, the adapters and job queues. Not for use by applications. */
export { type ClaimOptions, claim } from "./claim/claim.js";
export { PrefixFollower, type RecordChange } from "./follow/prefix-follower.js";
export { atDate } from "./internal/date-alarm.js";
export { LazySignal } from "./internal/lazy-signal.js";
export { isPassing } from "./internal/passing-errors.js";
export { refuseLossy } from "./internal/refuse-lossy.js";
export { retryBackoff, spread } from "./internal/retry-backoff.js";
export { settlesWithin, WaitBounds } from "./internal/waiting.js";
export { checked } from "./map/codec.js";
export { type ProcessInfo, processLabel, processOf } from "./ownership/process-label.js";
export { timeOfId } from "./ownership/shared-lease.js";
export { checkLeaseTtl } from "./ownership/shared-lease-pool.js";
export { type QueuePlaceKey, readPlaceKey, sinceKeyOf } from "./queue/queue-keys.js";
export { isCheck, isClient } from "./recipe-checks.js";
export { recipePrefix, recipesRoot } from "./recipe-keys.js";
export { dateMsOf, internalsOf, runningOn, scopeOf } from "./recipe-ports.js";
export { readSchedules, type ScheduleStanding, schedulesRoot } from "./schedule/read-schedules.js";
export type { Attempt, CommitPart } from "./transact/attempt.js";
