/** Internals for this repository's packages, tests and tools. Applications must not use them. */
export { RESTORED_CLUSTER_LEVEL } from "./kv-node/feature-gate.js";
export { levelRecords } from "./members/system-records.js";
