/** Internals for this repository's packages, tests and tools. Applications must not use them. */

export { LeaderLink, peerAddresses } from "./clients/leader-link.js";
export { flushPages, Spiller } from "./driver/checkpoints/flush-pages.js";
export { storeAsCheckpoint } from "./driver/checkpoints/store-as-checkpoint.js";
export { damageReport } from "./driver/condition/damage-monitor.js";
export type { DamageReporter } from "./driver/driver-setup.js";
export type { LogHold, LogTap } from "./driver/log-tap.js";
export { isPlaceholderAddress } from "./driver/membership/member-addresses.js";
export type { Alarm } from "./driver/membership/system-command.js";
export type { FrozenSnapshot } from "./driver/snapshots/frozen-snapshot.js";
export {
  checkSpaceToReceive,
  type TrackedTransfer,
  type TransferDisk,
} from "./driver/snapshots/transfer-space.js";
export { clusterAt } from "./joining/join-caller.js";
export { streamFreshSnapshot } from "./kv-node/admin-node.js";
export { accessOf, throwDenial } from "./kv-node/caller.js";
export { RESTORED_CLUSTER_LEVEL } from "./kv-node/feature-gate.js";
export type { NodeSpace } from "./kv-node/local-node.js";
export { changeAlarm, gravestOf, isSameAlarm } from "./kv-node/raised-alarms.js";
export { FullDiskHandover } from "./members/full-disk-handover.js";
export { levelRecords, readAlarmRecord } from "./members/system-records.js";
export type { LongResult } from "./streams/operations/long-result.js";
export { NodeOperations, type ResultSink } from "./streams/operations/node-operations.js";
export type { AnswerReader } from "./streams/unread-answers.js";
