/**
 * Vitest suites that every storage must pass. They are exported separately from the simulated disk,
 * which needs no test runner.
 */
export type { LogStoreFixture } from "./contract-tools.js";
export { describeLogStore } from "./describe-log-store.js";
export { describeSnapshotStore } from "./describe-snapshot-store.js";
