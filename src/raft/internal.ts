/** Internals for this repository's packages, tests and tools. Applications must not use them. */
export { BusyMap } from "./busy-map.js";
export { isResourceShortage } from "./errno.js";
export { getUint32, putUint32 } from "./little-endian.js";
export {
  type ChangedPages,
  type CheckpointReader,
  type CleaningEffort,
  type CleaningPass,
  DamagedPage,
  type KnownDamage,
  type PagedState,
  PageFailure,
  type PageFileWriter,
  type PageFlush,
  type PageSource,
  type PageStore,
} from "./ports/page-store.js";
export type { SnapshotHash } from "./ports/snapshot-store.js";
export type { StoreOrigin } from "./ports/storage-engine.js";
export { shellWord } from "./shell-word.js";
