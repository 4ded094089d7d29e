/** Internals for this repository's packages, tests and tools. Applications must not use them. */
export type { StoreOrigin } from "./ports/storage-engine.js";
