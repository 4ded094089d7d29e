/**
 * Vitest suites that every storage must pass. They are exported separately from the simulated disk,
 * which needs no test runner.
 */
export type { LogStoreFixture } from "./contract-tools.ts";
export { describeLogStore } from "./describe-log-store.ts";
export { describeSnapshotStore } from "./describe-snapshot-store.ts";
