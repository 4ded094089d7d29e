export type { Access } from "./auth/access.js";
export type { AuthRole, AuthUser } from "./auth/auth-state.js";
export { AuthState, NOBODY, ROOT_ROLE } from "./auth/auth-state.js";
export { readDenialOf } from "./auth/authorize.js";
export { AUTH_NAME, isEtcdName } from "./auth/bounds.js";
export { deniedRoot } from "./auth/denials.js";
export { checkChanges } from "./check/check-changes.js";
export { TXN_DEPTH_MAX } from "./check/check-txn.js";
export type { CommandDemands } from "./check/demands.js";
export { rangesOf } from "./commands.js";
export { compareBytes } from "./compare-bytes.js";
export { TOO_MANY_DELETES } from "./handlers/delete-range.js";
export type { EventVisitor, KvEvent } from "./history/kv-event.js";
export type { RevisionEvents } from "./history/revision-events.js";
export { revisionRefusal } from "./history/revision-refusals.js";
export type { KvEntry, KvReader, KvScan } from "./kv-reader.js";
export { KvStateMachine } from "./kv-state-machine.js";
export { KvView } from "./kv-view.js";
export { EXPIRE_LEASES_MAX, LEASE_KEYS_MOST } from "./leases/bounds.js";
export { isAlias, type Lease, visibleLease } from "./leases/lease.js";
export type { KvBounds, KvLimits, LoweredLimits } from "./limits.js";
export { KV_LIMIT_BOUNDS, KV_LIMITS_DEFAULTS, resolveKvLimits } from "./limits.js";
export {
  type InParts,
  runToCompletion,
  /** @deprecated Use `runToCompletion`. */
  runToCompletion as wholeOf,
} from "./parts.js";
export { PlainPut } from "./plain-put.js";
export type { KeyRange } from "./prefix-range.js";
export { lowestByte, prefixRange, shortBound, shortSpan, spanRange } from "./prefix-range.js";
export { answerRange } from "./query/answer-query.js";
export { pairOf, readRange } from "./query/read-range.js";
export { readRecords } from "./query/select-range.js";
export { recordsInParts } from "./query-in-parts.js";
export type { RecordReader, RecordVisitor } from "./records/ordered-index.js";
export type { KvRecord } from "./records/record.js";
export { recordValue } from "./records/record.js";
export { RecordsWithin } from "./records/records-within.js";
export type { RoomLevel, RoomReading } from "./room/memory-quota.js";
export {
  MemoryQuota,
  /** @deprecated Use `MemoryQuota`. */
  MemoryQuota as StoreRoom,
} from "./room/memory-quota.js";
export type { MemorySize } from "./room/store-memory.js";
export type { ForeignLease, ForeignRecord, ForeignState } from "./snapshot/foreign-state.js";
export { foreignStateRecords } from "./snapshot/foreign-state.js";
export { KV_NAMESPACE } from "./snapshot/namespaces.js";
export type { KvBackupTransformOptions } from "./snapshot/restore-backup.js";
export { KvBackupTransform, RESTORED_REVISION_GAP } from "./snapshot/restore-backup.js";
export type { StoredRecord } from "./snapshot/store-codec.js";
export type { StorePart } from "./snapshot/store-reader.js";
export { KvSnapshotReader } from "./snapshot/store-reader.js";
export type { StateHash } from "./state-hash.js";
export type { LeaseNames, ReadSource } from "./store-state.js";
export type { PlannedOperation, TxnPlan } from "./txn/txn-plan.js";
export { planInParts, planTxn } from "./txn/txn-plan.js";
export type { WriteOutcome, WriteRefusal } from "./write-outcome.js";
