/**
 * The network client for a d-engine cluster. Start with {@link connect}.
 * @module d-engine/client
 */

export type { EngineErrorCode, LeaderHint, Outcome } from "../base/errors.ts";
export { EngineError, isEngineError } from "../base/errors.ts";
export type { NodeId } from "../base/ids.ts";
export type { ClientTls, TlsVersion } from "../wire/rpc/client/client-tls.ts";
export type { AuthAdmin, AuthDescription, AuthRole, AuthUser } from "./api/admin/auth-admin.ts";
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
} from "./api/admin/cluster-admin.ts";
export type { PermissionTarget } from "./api/admin/permission-target.ts";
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
} from "./api/admin/space-types.ts";
export { type AsText, asText } from "./api/as-text.ts";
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
} from "./api/client-types.ts";
export type { CompareAndSwapOptions, EngineClient, PutOptions } from "./api/engine-client.ts";
export type { KeySelection } from "./api/key-selection.ts";
export type { KvOperations } from "./api/kv/kv-operations.ts";
export {
  type GrantOptions,
  Lease,
  type LeaseStatus,
  type TimeToLiveOptions,
} from "./api/kv/lease.ts";
export type { KeyRange, PagesOptions, RangeOptions } from "./api/kv/range.ts";
export { Txn, type TxnResult } from "./api/kv/txn.ts";
export type { Test, TxnBranch, TxnCondition, TxnStep, TxnStepResult } from "./api/kv/txn-steps.ts";
export { ClientSession } from "./api/sessions/client-session.ts";
export { SESSION_DEFAULTS, type SessionOptions } from "./api/sessions/session-options.ts";
export type { KeyRecord, Watch, WatchBatch, WatchEvent, WatchOptions } from "./api/watch-types.ts";
export { CONNECT_DEFAULTS, type ConnectOptions } from "./connections/connect-options.ts";
export type { CredentialOptions } from "./connections/credentials.ts";
export { connectAdmin } from "./remote/admin/remote-admin.ts";
export { connectAuth } from "./remote/admin/remote-auth.ts";
export { connect, connectLazily } from "./remote/connect.ts";
export { type ProbeResult, probeEndpoints } from "./remote/probe.ts";
export { RemoteClient } from "./remote/remote-client.ts";
