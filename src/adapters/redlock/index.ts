/**
 * The redlock 5 API on top of a d-engine cluster. Start with {@link Redlock}.
 * @module d-engine/adapters/redlock
 */

export type { ExecutionResult, ExecutionStats } from "./errors.ts";
export { ExecutionError, ResourceLockedError } from "./errors.ts";
export { Lock } from "./lock.ts";
export { Redlock } from "./redlock.ts";
export type { Settings } from "./settings.ts";
export type { RedlockAbortSignal } from "./while-extended.ts";
