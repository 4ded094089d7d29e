/** Internals shared with the console and the adapters. Not for use by applications. */
export { type ClaimOptions, claim } from "./claim/claim.js";
export { isPassing } from "./internal/passing-errors.js";
export { type ProcessInfo, processLabel, processOf } from "./ownership/process-label.js";
export { type QueuePlaceKey, readPlaceKey } from "./queue/queue-keys.js";
export { isClient } from "./recipe-checks.js";
export { recipesRoot } from "./recipe-keys.js";
export { dateMsOf } from "./recipe-ports.js";
export { readSchedules, type ScheduleStanding, schedulesRoot } from "./schedule/read-schedules.js";
