/** Shared with the other d-engine packages. Not a public API: it may change in any release. */

export {
  CHANNEL_BATCH_MAX,
  CHANNEL_NAME_BYTES_MAX,
  CHANNEL_VALUE_BYTES_MAX,
  type ChannelMessage,
  EXCHANGE_ENTRIES_MAX,
  type ExchangeChange,
  type ExchangeCondition,
  type ExchangeStep,
  type ExchangeTake,
  type ExchangeTrim,
  type ExchangeWrite,
  type LinkEvent,
} from "@d-engine/codec/internal";
export { ADMIN_CALLS, BACK_UP_TIMEOUT_MS } from "./api/admin/admin-calls.js";
export { type AuthPort, type AuthRequest, PortAuthAdmin } from "./api/admin/auth-admin.js";
export {
  NO_CLUSTER_SECRET_WARNING,
  noClusterSecretWarning,
} from "./api/admin/cluster-secret-warning.js";
export { keysOfTarget, NAMED_FOLDERS } from "./api/admin/permission-target.js";
export {
  COMPACT_TIMEOUT_MS,
  compactRevisionOf,
  explainOlderNode,
  keyRequestOf,
  type ListRequest,
  listRequestOf,
  SPACE_TIMEOUT_MS,
  type SpaceRequest,
  spaceRequestOf,
} from "./api/admin/space-requests.js";
export { briefCopy, keyArgument } from "./api/argument-bytes.js";
export {
  checkOf,
  type FieldChecks,
  isAnything,
  isArray,
  isBoolean,
  isBytes,
  isFunction,
  isNumber,
  isObject,
  isOneOf,
  isOptions,
  isSignal,
  isText,
  optional,
} from "./api/arguments/checks.js";
export { declareCall, declareOptions } from "./api/arguments/declare-call.js";
export { nearest } from "./api/arguments/nearest.js";
export { shownArgument } from "./api/arguments/shown-argument.js";
export { type ChangeSource, Changes } from "./api/changes.js";
export { ChannelPort } from "./api/channels/channel-port.js";
export { NameIndex } from "./api/channels/name-index.js";
export { inCleanContext, ownStorages } from "./api/clean-context.js";
export { CALL_CHECKS, type ClusterView, READ_CHECKS } from "./api/client-types.js";
export { afterPrefix, compareBytes, isKeys, spanOf } from "./api/key-selection.js";
export { AbstractKvClient } from "./api/kv/abstract-kv-client.js";
export { type Backend, backendOver, type MembershipStream, type Values } from "./api/kv/backend.js";
export { BackendClient } from "./api/kv/backend-client.js";
export { checkPut, EncodingClient, writeOutcome } from "./api/kv/encoding-client.js";
export { dequeue, type Enqueued, enqueue } from "./api/kv/enqueue.js";
export { type Exchange, type Exchanged, exchange } from "./api/kv/exchange.js";
export type {
  AddressPin,
  KvOutcome,
  KvWriteOutcome,
  ReservedWrite,
  WriteOptions,
  WriteOrder,
} from "./api/kv/kv-port.js";
export { isLease, leaseIdOf } from "./api/kv/lease.js";
export { LeaseTime } from "./api/kv/lease-time.js";
export type { RangeShape } from "./api/kv/range.js";
export { RELEASE_TIMEOUT_MS } from "./api/kv/release.js";
export {
  BLOCKED_MS_MAX,
  STANDBY_CREDIT,
  type Standby,
  type StandbyRenewal,
} from "./api/kv/standby.js";
export { checkTtl, expiresAtOf, isTime } from "./api/kv/ttl.js";
export { hasEntries, type TxnParts, txnParts } from "./api/kv/txn-steps.js";
export { leadOverMajority, type MemberClock } from "./api/member-clocks.js";
export { type ClusterState, RecipeScope } from "./api/recipe-scope.js";
export { isFull, isStoreFull, RETRY_PAUSE_MAX_MS, retriesAfter } from "./api/retry.js";
export { endsWhileAnswered } from "./api/sessions/ends-while-answered.js";
export { LazySession, notSent } from "./api/sessions/lazy-session.js";
export { PrimaryClient } from "./api/sessions/primary-client.js";
export { probe } from "./api/sessions/probe.js";
export { SingleReader, type StreamOwner } from "./api/single-reader.js";
export { setQuietTimer, systemClock } from "./api/system-clock.js";
export { toBytes, toText } from "./api/to-bytes.js";
export { restacked, traced, tracedError, tracedFailure, withCaller } from "./api/traced.js";
export { neverBegan, WATCH_CHECKS } from "./api/watch-types.js";
export {
  type ResolvedConnectOptions,
  resolveConnectOptions,
} from "./connections/connect-options.js";
export { memberToken } from "./connections/credentials.js";
export { nodeChannel, socketPorts } from "./connections/default-ports.js";
export { InboundStream } from "./connections/inbound-stream.js";
export { CLUSTER_HEADER, FOR_CLUSTER_HEADER, withinCluster } from "./connections/known-cluster.js";
export { NodeConnections } from "./connections/node-connections.js";
export { Alarm } from "./connections/operations/alarm.js";
export { EarlyFlush } from "./connections/operations/early-flush.js";
export { failureOfResult } from "./connections/operations/operation-call.js";
export { FOR_MEMBER_HEADER } from "./connections/relaying-channel.js";
export { failureOfStatus } from "./protocol/call-failure.js";
export type {
  ClientTransport,
  TransportAnswer,
  TransportCallOptions,
  TransportFailure,
  TransportMethod,
  TransportRequest,
  TransportRequestOf,
  TransportStreamKind,
  TransportStreamOptions,
  TransportStreamRequestOf,
} from "./protocol/client-transport.js";
export { leftOut } from "./protocol/watch-messages.js";
export {
  CODE_TRAILER,
  formatLeaderTrailer,
  LEADER_TRAILER,
  parseLeaderTrailer,
  RETRY_AFTER_TRAILER,
  sessionNumberOf,
  WIRE_ERRORS,
} from "./protocol/wire-errors.js";
export { decodeQuery, policyOf } from "./protocol/wire-messages.js";
export { AdminCaller } from "./remote/admin/admin-caller.js";
export { additionOf, checkedId, promotionOf, removalOf } from "./remote/admin/admin-messages.js";
export { sealedBackup } from "./remote/admin/backup.js";
export { connectAdminLike, connectPeerAdmin, type PeerAdmin } from "./remote/admin/remote-admin.js";
export { connectAuthPort } from "./remote/admin/remote-auth.js";
export { replaceMember } from "./remote/admin/replace-member.js";
export {
  encodeCompacted,
  encodeListing,
  encodeSpace,
  wireUsage,
} from "./remote/admin/space-messages.js";
export { connectLazilyOver, connectOver } from "./remote/connect.js";
export type { ClientPorts } from "./remote/remote-backend.js";
