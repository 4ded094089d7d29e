/** Internals for this repository's packages, tests and tools. Applications must not use them. */

export { KeyRanges } from "./auth/key-ranges.js";
export { decodeProposed } from "./check/decode-command.js";
export {
  AUTH_LEVEL,
  COUNTER_LEVEL,
  ETCD_PARITY_LEVEL,
  EXCHANGE_LEVEL,
  KV_COMMANDS_LEVEL,
  RESTORED_CLUSTER_LEVEL,
} from "./commands.js";
export { KvStore } from "./kv-store.js";
export { OVERDUE_SEARCH_KEYS, type Overdue, type OverdueQuery } from "./leases/overdue-keys.js";
export type { Address } from "./pages/address.js";
export { DamageList } from "./pages/damage-list.js";
export { Forest } from "./pages/forest.js";
export { Page, POINTER_BYTES } from "./pages/page.js";
export { PageCheck } from "./pages/page-check.js";
export { branchCopyMark } from "./pages/page-flush.js";
export { Pager, type PageSizes } from "./pages/pager.js";
export { PART_BYTES } from "./parts.js";
export { PlainLock } from "./plain-lock.js";
export { type DeferringQuery, deferredPairOf, type ListedPair } from "./query/read-range.js";
export { selectRange } from "./query/select-range.js";
export { recordValue, valueBytes } from "./records/record.js";
export { DiskReserve } from "./room/disk-reserve.js";
export { NO_QUOTA } from "./room/memory-quota.js";
export { CheckpointLosses } from "./salvage/checkpoint-losses.js";
export { countKeys } from "./salvage/count-keys.js";
export { findTrees, type StoreVersion, storeVersion } from "./salvage/find-trees.js";
export { KeyLosses } from "./salvage/key-losses.js";
export { ReplayGuard } from "./salvage/replay-guard.js";
export { StoreSalvage } from "./salvage/store-salvage.js";
export { StoredRoot } from "./salvage/stored-root.js";
export type { DamagedSource } from "./salvage/stored-tree.js";
export { ExportRestoration } from "./snapshot/export-restoration.js";
export type { KvBackupTransformOptions } from "./snapshot/restore-backup.js";
export type { IndexedState } from "./store-state.js";
