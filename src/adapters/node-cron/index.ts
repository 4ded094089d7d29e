/**
 * Runs each node-cron execution in only one process. Start with {@link runCoordinator}.
 * @module d-engine/adapters/node-cron
 */

export type { RunCoordinator, RunCoordinatorOptions } from "./run-coordinator.ts";
export { runCoordinator } from "./run-coordinator.ts";
