export { checkTimeout } from "./check-timeout.js";
export { ClockWatch } from "./clock-watch.js";
export type {
  Effects,
  HardState,
  Input,
  InputEvent,
  LogReadRequest,
  Refusal,
  RefusalCode,
  Reply,
  RoleChange,
  RoleChangeCause,
  RoleChangeCode,
  RoleKind,
  SnapshotWork,
} from "./effects.js";
export type {
  CommandPayload,
  ConfigPayload,
  Entry,
  MembershipChange,
  NodeStatus,
  NoopPayload,
  Payload,
} from "./entry.js";
export { entryBytes, NOOP } from "./entry.js";
export { errnoOf } from "./errno.js";
export type { EngineErrorCode, EngineErrorOptions, LeaderHint, Outcome } from "./errors.js";
export { ENGINE_ERRORS, EngineError, isEngineError } from "./errors.js";
export type { BatchId, LogId, LogIndex, NodeId, RequestId, Term } from "./ids.js";
export { compareLogIds, LOG_ORIGIN, logIndex, nodeId, term } from "./ids.js";
export { assertNever, InvariantViolation, invariant } from "./invariant.js";
export { startLongTimer, timerMsMax } from "./long-timer.js";
export { changeConfiguration } from "./membership/change-configuration.js";
export type { Member, MembershipConfiguration } from "./membership/configuration.js";
export type { Promotion } from "./membership/promotion.js";
export type {
  AppendEntries,
  AppendEntriesResponse,
  AppendResult,
  Envelope,
  InstallSnapshot,
  InstallSnapshotResponse,
  Message,
  PreVote,
  PreVoteResponse,
  ReadIndex,
  ReadIndexId,
  ReadIndexResponse,
  RequestVote,
  RequestVoteResponse,
  SnapshotChunk,
  SnapshotLabel,
  TimeoutNow,
} from "./message.js";
export type { NumberBound, RaftOptions, RaftOptionsInput, SettingConflict } from "./options.js";
export { RAFT_BOUNDS, RAFT_DEFAULTS, raftConflicts, resolveRaftOptions } from "./options.js";
export type { CancelSignal } from "./ports/cancel-signal.js";
export type { Clock, Timer } from "./ports/clock.js";
export type {
  EntryLocation,
  LogStore,
  LogStoreListener,
  LogWrite,
  RecoveredLog,
} from "./ports/log-store.js";
export type { LogFields, Logger } from "./ports/logger.js";
export { silentLogger } from "./ports/logger.js";
export type { Random } from "./ports/random.js";
export type {
  SnapshotFile,
  SnapshotStore,
  SnapshotWriter,
} from "./ports/snapshot-store.js";
export type {
  SnapshotRecord,
  StateMachine,
  StateRestoration,
  StateSnapshot,
} from "./ports/state-machine.js";
export { APPLY_AGAIN, SNAPSHOT_NAMESPACE } from "./ports/state-machine.js";
export type {
  DirectoryMarks,
  DirectoryStart,
  KnownStart,
  NodeIdentity,
  OpenedStorage,
  OpenStorageOptions,
  RecoveryProgress,
  StartRecords,
  StorageEngine,
} from "./ports/storage-engine.js";
export type { Transport, TransportListener } from "./ports/transport.js";
export type { ReplicationState } from "./progress/progress.js";
export { allVoters, quorumVote, voterSetsOf } from "./quorum/voter-sets.js";
export { RaftNode } from "./raft-node.js";
export type { SettingRule, SettingRules } from "./settings/setting-rule.js";
export {
  choice,
  demandOf,
  integer,
  number,
  problemOf,
  shownSetting,
} from "./settings/setting-rule.js";
export { descendsFrom, startAfter, withLineage } from "./start-lineage.js";
export type { RaftNodeSetup } from "./state.js";
export type { PeerStatus, RaftStatus } from "./status.js";
export { kindOfGiven, nameOfThrown } from "./thrown.js";
export { Backoff, type BackoffPolicy, backoffMs } from "./timing/backoff.js";
export { Cancellation } from "./timing/cancellation.js";
export { type RealTimer, realTime } from "./timing/real-time.js";
export { abortable, sleep } from "./timing/sleep.js";
export { TokenBucket } from "./timing/token-bucket.js";
export {
  countWork,
  stepsDone,
  WORK_KINDS,
  type WorkDone,
  type WorkKind,
  workDone,
  workSince,
} from "./work.js";
