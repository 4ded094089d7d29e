/** Internal API for this repository's packages, tests and tools. Do not depend on it. */

export {
  decodeRequest,
  identityHeaders,
  PROFILE_CHARS_MAX,
  RejoinRequired,
  readIdentity,
} from "@d-engine/node";
export {
  FileStorage,
  type FileStorageOptions,
  MemoryStorage,
  type MemoryStorageOptions,
  type NodeFileStorageOptions,
  nodeFileStorage,
  nodeFileSystem,
  openFileStorage,
} from "@d-engine/storage";
export type { DirectoryClaim, DirectoryRef, HolderExit } from "@d-engine/storage/internal";
export {
  atExit,
  awaitHolderExit,
  awaitHolderResponse,
  DIRECTORY_CHECK_MS,
  errnoOf,
  fitsSocket,
  HOST_SOCKET_NAME as localPortName,
  hasHiddenContender,
  IDENTITY_NAME,
  isMissing,
  LOCK_NAME,
  livingHolder,
  measureFiles,
  refuseGarbledPath,
  removeHolderSync,
  storageError,
} from "@d-engine/storage/internal";
export { readMemberClocks } from "./admin/member-clocks.js";
export { isUsableBcrypt } from "./auth/bcrypt.js";
export { Callers } from "./auth/callers.js";
export { openLoginFile } from "./auth/login-file.js";
export { restoreFile, restoreSource } from "./backups/restore-directory.js";
export { restoreForeignState } from "./backups/restore-foreign-state.js";
export { checkRestorable, restoreLatestInto } from "./backups/restore-latest.js";
export { counting, type OnRestoreProgress } from "./backups/restore-progress.js";
export { backupLogger } from "./backups/start-backups.js";
export { thisHost } from "./bootstrap/own-member.js";
export type {
  ControlPort,
  ControlRequest,
  EngineStatus,
  HostDuty,
} from "./control/control-calls.js";
export { optionsOf } from "./control/control-calls.js";
export { adminOver, authOver } from "./control/control-client.js";
export { ControlServer } from "./control/control-server.js";
export { callHost } from "./control/control-service.js";
export { statusPart } from "./control/status-part.js";
export { EngineFailure } from "./engine-failure.js";
export { isNotListeningError, notListeningError } from "./join/directory-fit.js";
export { checkGuestJoin } from "./join/join-target.js";
export { lookUpMember } from "./join/look-up-member.js";
export { acrossTakeover } from "./local/across-takeover.js";
export { DeadGuests } from "./local/dead-guests.js";
export type { GuestDirectory } from "./local/guest-directory.js";
export { openGuestDirectory } from "./local/guest-directory.js";
export { HostConnection } from "./local/host-connection.js";
export { HostSocket } from "./local/host-socket.js";
export { listSharers, type Sharer } from "./local/sharers.js";
export { isMarkedAlone } from "./local/standby/alone-marker.js";
export { DirectoryStandby } from "./local/standby/directory-standby.js";
export { InProcessStandby } from "./local/standby/in-process-standby.js";
export { followStartup } from "./local/startup-marker.js";
export { isHolderSuspended, isSuspended } from "./local/suspended.js";
export { sameHeapLimits } from "./memory-limits.js";
export { callerLink } from "./node-client.js";
export { recordedDamage } from "./observability/damage-reporter.js";
export { DIAGNOSTICS_CHANNELS } from "./observability/diagnostics.js";
export { HISTOGRAMS, METRICS } from "./observability/metric-table.js";
export { METRIC_PREFIX, readingsText } from "./observability/node-registry.js";
export {
  decodePreVote,
  decodePreVoteResponse,
  decodeReadIndex,
  decodeReadIndexResponse,
  decodeRequestVote,
  decodeRequestVoteResponse,
  decodeTimeoutNow,
  encodePreVote,
  encodePreVoteResponse,
  encodeReadIndex,
  encodeReadIndexResponse,
  encodeRequestVote,
  encodeRequestVoteResponse,
  encodeTimeoutNow,
} from "./peers/peer-codec.js";
export {
  decodeChunk,
  decodeSnapshotResponse,
  encodeChunk,
  encodeSnapshotResponse,
} from "./peers/snapshot-codec.js";
export type { AffectedKeys } from "./repair/repair-report.js";
export { type Rescue, rescueDirectory } from "./repair/rescue-directory.js";
export { forgetRescueOrder, rescueOnce } from "./repair/rescue-once.js";
export { NodeSecurity, type TlsUse } from "./security/node-security.js";
export { PeerSecret } from "./security/peer-secret.js";
export { startGrpcServer } from "./services/grpc-server.js";
export type { StartSurroundings } from "./settings/start-hooks.js";
export { startMemoryNode } from "./start-kv-node.js";
export { VERSION } from "./version.js";
export { callCapacity } from "./wire/call-memory.js";
export { streamLimitsByMemory } from "./wire/limits.js";
export { usableListenAddress } from "./wire/listen-address.js";
export type { Listener } from "./wire/listeners.js";
export { REQUEST_OVERHEAD_BYTES } from "./wire/message-sizes.js";
export type { ListenerTls } from "./wire/tls-types.js";
