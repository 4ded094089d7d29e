/** Internals for this repository's packages, tests and tools. Applications must not use them. */
export { BusyMap } from "./busy-map.js";
export type { StoreOrigin } from "./ports/storage-engine.js";
