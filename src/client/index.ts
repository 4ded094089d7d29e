/**
 * The network client for a d-engine cluster. Start with {@link connect}.
 * @module @d-engine/client
 */

export type { EngineErrorCode, LeaderHint, NodeId, Outcome } from "@d-engine/core";
export { EngineError, isEngineError } from "@d-engine/core";
export type { ClientTls, TlsVersion } from "@d-engine/rpc/http2";
export type { AuthAdmin, AuthDescription, AuthRole, AuthUser } from "./api/admin/auth-admin.js";
export type {
  BackedUp,
  BackUpOptions,
  BackupReport,
  ChangeOptions,
  ClusterAdmin,
  ClusterMembers,
  DivergenceReport,
  MembersChanged,
  NewMember,
  NodeReport,
  PeerReport,
  ReplaceOptions,
  SnapshotInfo,
  SnapshotOptions,
  Verification,
  VerifiedMember,
} from "./api/admin/cluster-admin.js";
export type { PermissionTarget } from "./api/admin/permission-target.js";
export type {
  Compacted,
  CompactOptions,
  DescribeKeyOptions,
  DirectorySpace,
  KeyDescription,
  KeyFolder,
  KeyListing,
  KeysSize,
  ListKeysOptions,
  PrefixSpace,
  QueueSpace,
  SpaceContents,
  SpaceOptions,
  SpaceReport,
  StoreUsage,
} from "./api/admin/space-types.js";
export { type AsText, asText } from "./api/as-text.js";
export type {
  Bytes,
  CallOptions,
  Consistency,
  KeyValue,
  LeaderInfo,
  MemberInfo,
  MembershipSnapshot,
  PutResult,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "./api/client-types.js";
export type { CompareAndSwapOptions, EngineClient, PutOptions } from "./api/engine-client.js";
export type { KeySelection } from "./api/key-selection.js";
export type { KvOperations } from "./api/kv/kv-operations.js";
export {
  type GrantOptions,
  Lease,
  type LeaseStatus,
  type TimeToLiveOptions,
} from "./api/kv/lease.js";
export type { KeyRange, PagesOptions, RangeOptions } from "./api/kv/range.js";
export { Txn, type TxnResult } from "./api/kv/txn.js";
export type { Test, TxnBranch, TxnCondition, TxnStep, TxnStepResult } from "./api/kv/txn-steps.js";
export { ClientSession } from "./api/sessions/client-session.js";
export { SESSION_DEFAULTS, type SessionOptions } from "./api/sessions/session-options.js";
export type { KeyRecord, Watch, WatchBatch, WatchEvent, WatchOptions } from "./api/watch-types.js";
export { CONNECT_DEFAULTS, type ConnectOptions } from "./connections/connect-options.js";
export type { CredentialOptions } from "./connections/credentials.js";
export * from "./legacy/index.js";
export { connectAdmin } from "./remote/admin/remote-admin.js";
export { connectAuth } from "./remote/admin/remote-auth.js";
export { connect, connectLazily } from "./remote/connect.js";
export { type ProbeResult, probeEndpoints } from "./remote/probe.js";
export { RemoteClient } from "./remote/remote-client.js";
