/**
 * The redlock 5 API on top of a d-engine cluster. Start with {@link Redlock}.
 * @module @d-engine/adapters/redlock
 */

export type { ExecutionResult, ExecutionStats } from "./errors.js";
export { ExecutionError, ResourceLockedError } from "./errors.js";
export { Lock } from "./lock.js";
export { Redlock } from "./redlock.js";
export type { Settings } from "./settings.js";
export type { RedlockAbortSignal } from "./while-extended.js";
