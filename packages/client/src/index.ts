/**
 * A cluster reached over the network. Begin with {@link connect}.
 * @module @d-engine/client
 */

export type { EngineErrorCode, LeaderHint, NodeId, Outcome } from "@d-engine/core";
export { EngineError, isEngineError } from "@d-engine/core";
export { ADMIN_CALLS } from "./admin/admin-calls.js";
export { additionOf, checkedId, promotionOf, removalOf } from "./admin/admin-messages.js";
export { sealedBackup } from "./admin/backup.js";
export type {
  ChangeOptions,
  ClusterAdmin,
  ClusterMembers,
  MembersChanged,
  NewMember,
  NodeReport,
  PeerReport,
  ReplaceOptions,
  SnapshotInfo,
  SnapshotOptions,
} from "./admin/cluster-admin.js";
export { NO_CLUSTER_SECRET_WARNING } from "./admin/cluster-secret-warning.js";
export { connectAdmin } from "./admin/remote-admin.js";
export { replaceMember } from "./admin/replace-member.js";
export { keyArgument } from "./argument-bytes.js";
export type { ArgumentCheck, FieldChecks } from "./arguments/checks.js";
export {
  checkOf,
  isAnything,
  isArray,
  isBoolean,
  isBytes,
  isFunction,
  isInteger,
  isNumber,
  isObject,
  isOneOf,
  isOptions,
  isSecret,
  isSignal,
  isText,
  optional,
} from "./arguments/checks.js";
export { declareCall, declareOptions } from "./arguments/declare-call.js";
export { nearest } from "./arguments/nearest.js";
export { shownArgument } from "./arguments/shown-argument.js";
export type {
  AuthAdmin,
  AuthDescription,
  AuthPort,
  AuthRequest,
  AuthRole,
  AuthUser,
} from "./auth/auth-admin.js";
export { PortAuthAdmin } from "./auth/auth-admin.js";
export type { CredentialOptions } from "./auth/credentials.js";
export { connectAuth, connectAuthPort } from "./auth/remote-auth.js";
export { failureOfStatus } from "./call-failure.js";
export { CALL_STATUS, type CallStatus, callStatusName } from "./calls/call-status.js";
export type {
  CallChannel,
  CallEnd,
  CallHeaders,
  CallListener,
  CallStart,
  NodeChannel,
  OpenCall,
  ReceivedHeaders,
} from "./calls/call-types.js";
export type { ConnectionPorts } from "./calls/connection-ports.js";
export { GrpcCalls } from "./calls/grpc-calls.js";
export { nodeChannel, socketPorts } from "./calls/grpc-ports.js";
export { CLUSTER_HEADER, FOR_CLUSTER_HEADER, withinCluster } from "./calls/known-cluster.js";
export { pathOf } from "./calls/method-path.js";
export { FOR_MEMBER_HEADER } from "./calls/reached-nodes.js";
export { socketPlace } from "./calls/socket-place.js";
export { WINDOW_BYTES } from "./calls/windows.js";
export type {
  ClientTransport,
  TransportAnswer,
  TransportCallOptions,
  TransportFailure,
  TransportMethod,
  TransportRequest,
  TransportRequestOf,
  TransportResults,
  TransportStream,
  TransportStreamEvent,
  TransportStreamInputs,
  TransportStreamKind,
  TransportStreamMessages,
  TransportStreamOptions,
  TransportStreamRequest,
  TransportStreamRequestOf,
  WriteAnswer,
} from "./client-transport.js";
export type {
  Bytes,
  CallOptions,
  ClusterView,
  Consistency,
  KeyValue,
  LeaderInfo,
  MemberInfo,
  MembershipSnapshot,
  PutResult,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "./client-types.js";
export { CALL_CHECKS, READ_CHECKS } from "./client-types.js";
export { connect, connectLazily, connectLazilyOver, connectOver } from "./connect.js";
export type { ConnectOptions } from "./connect-options.js";
export { CONNECT_DEFAULTS, resolveConnectOptions } from "./connect-options.js";
export type { ConnectionOptions } from "./connection.js";
export type { HostPort, ParseHostPortOptions } from "./endpoints.js";
export { endpointsMax, isSocket, parseEndpoints, parseHostPort } from "./endpoints.js";
export type { EngineClient, PutOptions } from "./engine-client.js";
export { ClientSession } from "./exactly-once/client-session.js";
export { endsWhileAnswered } from "./exactly-once/ends-while-answered.js";
export { openSession } from "./exactly-once/open-session.js";
export type { SessionOptions } from "./exactly-once/session-options.js";
export { SESSION_DEFAULTS } from "./exactly-once/session-options.js";
export { ByteQueue } from "./http2/byte-queue.js";
export { outgoingConnectionErrors } from "./http2/connection-errors.js";
export { ConnectionFault } from "./http2/connection-fault.js";
export { ACCEPTED_ENCODINGS } from "./http2/decompression.js";
export { FrameReader } from "./http2/frame-reader.js";
export { FRAME, H2_CODE, type H2Code, SETTING } from "./http2/frame-types.js";
export { HeaderEncoder, type HeaderFields } from "./http2/header-encoder.js";
export { HeaderList } from "./http2/header-list.js";
export { HpackDecoder } from "./http2/hpack-decoder.js";
export { Http2Calls, type Http2CallsOptions } from "./http2/http2-calls.js";
export { Http2Connection } from "./http2/http2-connection.js";
export { Http2Stream, type StreamListener } from "./http2/http2-stream.js";
export { type BadMessage, type MessageListener, MessageReader } from "./http2/message-reader.js";
export type { HeaderField } from "./http2/static-table.js";
export { systemClock } from "./internal/system-clock.js";
export type { KeySelection } from "./key-selection.js";
export { spanOf } from "./key-selection.js";
export { AbstractKvClient } from "./kv/abstract-kv-client.js";
export { CLIENT_CALLS } from "./kv/client-calls.js";
export { checkPut, EncodingClient } from "./kv/encoding-client.js";
export type { KvOperations } from "./kv/kv-operations.js";
export type { KvOutcome, KvPort, KvWriteOutcome } from "./kv/kv-port.js";
export type { GrantOptions, LeaseStatus, TimeToLiveOptions } from "./kv/lease.js";
export { Lease } from "./kv/lease.js";
export { LeaseTime } from "./kv/lease-time.js";
export type { KeyRange, RangeOptions, RangeShape } from "./kv/range.js";
export { RELEASE_TIMEOUT_MS } from "./kv/release.js";
export { checkTtl } from "./kv/ttl.js";
export type { TxnResult } from "./kv/txn.js";
export { Txn } from "./kv/txn.js";
export type {
  Test,
  TxnBranch,
  TxnCondition,
  TxnParts,
  TxnStep,
  TxnStepResult,
} from "./kv/txn-steps.js";
export { NodeConnections } from "./node-connections.js";
export type { ProbeResult } from "./probe.js";
export { probeEndpoints } from "./probe.js";
export type { ClientPorts } from "./remote-client.js";
export { RemoteClient } from "./remote-client.js";
export type { ChangeSource, ChangesOptions } from "./streams/changes.js";
export { Changes } from "./streams/changes.js";
export { InboundStream } from "./streams/inbound-stream.js";
export { strangeCharacter, userPem, userSecret, userText } from "./text/user-text.js";
export {
  type ChannelSecurity,
  type ClientTls,
  channelSecurity,
  type TlsContext,
  type TlsVersion,
  tlsContextOf,
  tlsSourceOf,
} from "./tls/client-tls.js";
export { connectFailure } from "./tls/tls-failure.js";
export { toBytes, toText } from "./to-bytes.js";
export type { WatchInput, WatchOutput } from "./watch/watch-messages.js";
export { leftOut } from "./watch/watch-messages.js";
export type {
  KeyRecord,
  Watch,
  WatchBatch,
  WatchEvent,
  WatchOptions,
} from "./watch/watch-types.js";
export type { WireStatus } from "./wire-errors.js";
export {
  CODE_TRAILER,
  engineCodeOfNumber,
  engineCodeOfSessionNumber,
  formatLeaderTrailer,
  LEADER_TRAILER,
  parseLeaderTrailer,
  RETRY_AFTER_TRAILER,
  sessionNumberOf,
  WIRE_ERRORS,
} from "./wire-errors.js";
