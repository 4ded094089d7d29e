export type {
  BackupFile,
  BackupTransform,
  InspectSnapshotOptions,
  NamespaceSummary,
  RestoreBackupOptions,
  SnapshotPieces,
  SnapshotSummary,
  StoreSummary,
} from "@d-engine/backup/internal";
export {
  backupPieces,
  inspectSnapshot,
  loadBackup,
  restoreBackup,
  verifyBackup,
} from "@d-engine/backup/internal";
export type { LogFields, Logger, SettingRule } from "@d-engine/core";
export { demandOf, problemOf, silentLogger } from "@d-engine/core";
export type {
  AdminNode,
  Caller,
  DeadlineOptions,
  DriverMetrics,
  LocalNode,
  LocalNodeStatus,
  LocalWatch,
  NodeState,
  ReadRequestOptions,
  WatchMessage,
  WatchSpec,
  WriteOutcome,
} from "@d-engine/node";
export {
  ANONYMOUS,
  Driver,
  EmbeddedClient,
  ForwardingClient,
  KvNode,
  kvStamps,
  mayBeForwarded,
  membershipSource,
  wrapOpaque,
} from "@d-engine/node";
export type { LocalSystem, LockHolder } from "@d-engine/storage";
export { askLockHolder, localSystem, lockFreed, lockHolder, nodeClock } from "@d-engine/storage";
export type { Actor } from "./admin/embedded-admin.js";
export { EmbeddedAdmin } from "./admin/embedded-admin.js";
export { embeddedAuth } from "./admin/embedded-auth.js";
export { reportOf } from "./admin/node-report.js";
export { Callers } from "./auth/callers.js";
export type { Authentication, GivenToken } from "./auth/log-in.js";
export { logIn, TOKEN_LIFETIME_MS } from "./auth/log-in.js";
export type { ImportDirectoryOptions } from "./backups/import-directory.js";
export { importDirectory } from "./backups/import-directory.js";
export type { RestoreDirectoryOptions, RestoredDirectory } from "./backups/restore-directory.js";
export { restoreDirectory } from "./backups/restore-directory.js";
export {
  addressInPattern,
  INITIAL_MEMBERS_MAX,
  isClusterPattern,
} from "./bootstrap/cluster-pattern.js";
export type { InitialCluster } from "./bootstrap/initial-cluster.js";
export { parseInitialCluster } from "./bootstrap/initial-cluster.js";
export type { OwnMember } from "./bootstrap/own-member.js";
export { ownNodeId } from "./bootstrap/own-member.js";
export type { SentError } from "./control/sendable.js";
export { receivedError, sentError } from "./control/sendable.js";
export * from "./legacy/index.js";
export type { GuestLink } from "./local/guest-link.js";
export { openGuestLink } from "./local/guest-link.js";
export type { OpenLocalPort } from "./local/open-local-port.js";
export { openLocalPort } from "./local/open-local-port.js";
export { Presence } from "./local/presence.js";
export type { SharedSurroundings } from "./local/shared-backend.js";
export { SharedClient } from "./local/shared-client.js";
export { nodeClient } from "./node-client.js";
export type { AdminServerOptions, AdminSite } from "./observability/admin-server.js";
export { AdminServer } from "./observability/admin-server.js";
export type {
  DiagnosticsEvents,
  DiagnosticsMessage,
  DiagnosticsSource,
} from "./observability/diagnostics.js";
export { guardedHooks, guardedLogger } from "./observability/guarded-hooks.js";
export type { GaugeReading } from "./observability/metric-row.js";
export type { NodeReading } from "./observability/observed-node.js";
export { readNode } from "./observability/observed-node.js";
export type { PullSnapshotOptions } from "./peers/snapshot-puller.js";
export { pullSnapshot } from "./peers/snapshot-puller.js";
export { ProcessRef } from "./process-ref.js";
export type { Repaired } from "./repair/data-repair.js";
export { DataRepair } from "./repair/data-repair.js";
export type {
  DamagedPlace,
  LostEntries,
  ReadableContent,
  Remedy,
  RepairReport,
  StartObstacle,
} from "./repair/repair-report.js";
export { tuneRuntime } from "./runtime-tuning.js";
export type { GrpcServer } from "./services/grpc-server.js";
export type { EngineSettings, EngineSettingsInput, ResolvedSettings } from "./settings/options.js";
export { ENGINE_DEFAULTS, resolveSettings } from "./settings/options.js";
export { isZone, ZONE_DEMAND } from "./settings/place-settings.js";
export { settingConflicts } from "./settings/setting-conflicts.js";
export type { SettingName } from "./settings/setting-rules.js";
export { ENGINE_RULES } from "./settings/setting-rules.js";
export type { StartHooks } from "./settings/start-hooks.js";
export { startKvNode } from "./start-kv-node.js";
export type { StartedNode, StartNodeSetup } from "./start-node.js";
export { startNode } from "./start-node.js";
export type { StartedKvNode } from "./started-kv-node.js";
export { ThreadClient } from "./thread/thread-client.js";
export { ThreadLink } from "./thread/thread-link.js";
export type { ThreadWelcome } from "./thread/thread-messages.js";
export type { ThreadServerSetup } from "./thread/thread-server.js";
export { ThreadServer } from "./thread/thread-server.js";
export type { GrpcLimits } from "./wire/limits.js";
export { GRPC_LIMITS } from "./wire/limits.js";
