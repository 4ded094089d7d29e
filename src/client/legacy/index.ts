/**
 * Internals that stay exported because earlier releases exported them. Do not add to this list: our
 * own packages import from `@d-engine/client/internal` or `@d-engine/rpc`.
 */

export {
  /** @deprecated */ strangeCharacter,
  /** @deprecated */ userPem,
  /** @deprecated */ userSecret,
  /** @deprecated */ userText,
} from "@d-engine/platform/internal";
export {
  /** @deprecated */ CALL_STATUS,
  /** @deprecated */ type CallChannel,
  /** @deprecated */ type CallEnd,
  /** @deprecated */ type CallHeaders,
  /** @deprecated */ type CallListener,
  /** @deprecated */ type CallStart,
  /** @deprecated */ type CallStatus,
  /** @deprecated */ callStatusName,
  /** @deprecated */ endpointsMax,
  /** @deprecated */ type HostPort,
  /** @deprecated */ isSocket,
  /** @deprecated */ type NodeChannel,
  /** @deprecated */ type OpenCall,
  /** @deprecated */ type ParseHostPortOptions,
  /** @deprecated */ parseEndpoints,
  /** @deprecated */ parseHostPort,
  /** @deprecated */ pathOf,
  /** @deprecated */ type ReceivedHeaders,
} from "@d-engine/rpc";
export {
  /** @deprecated */ ACCEPTED_ENCODINGS,
  /** @deprecated */ type BadMessage,
  /** @deprecated */ ByteQueue,
  /** @deprecated */ ConnectionFault,
  /** @deprecated */ connectFailure,
  /** @deprecated */ FRAME,
  /** @deprecated */ FrameReader,
  /** @deprecated */ H2_CODE,
  /** @deprecated */ type H2Code,
  /** @deprecated */ HeaderEncoder,
  /** @deprecated */ type HeaderField,
  /** @deprecated */ type HeaderFields,
  /** @deprecated */ HeaderList,
  /** @deprecated */ HpackDecoder,
  /** @deprecated */ Http2Calls,
  /** @deprecated */ type Http2CallsOptions,
  /** @deprecated */ Http2Connection,
  /** @deprecated */ Http2Stream,
  /** @deprecated */ type MessageListener,
  /** @deprecated */ MessageReader,
  /** @deprecated */ outgoingConnectionErrors,
  /** @deprecated */ SETTING,
  /** @deprecated */ type StreamListener,
  /** @deprecated */ socketPlace,
  /** @deprecated */ type TlsContext,
  /** @deprecated */ tlsContextOf,
  /** @deprecated */ tlsSourceOf,
  /** @deprecated */ WINDOW_BYTES,
} from "@d-engine/rpc/http2";
export { /** @deprecated */ ADMIN_CALLS } from "../api/admin/admin-calls.js";
export {
  /** @deprecated */ type AuthPort,
  /** @deprecated */ type AuthRequest,
  /** @deprecated */ PortAuthAdmin,
} from "../api/admin/auth-admin.js";
export {
  /** @deprecated */ NO_CLUSTER_SECRET_WARNING,
} from "../api/admin/cluster-secret-warning.js";
export { /** @deprecated */ keyArgument } from "../api/argument-bytes.js";
export {
  /** @deprecated */ type ArgumentCheck,
  /** @deprecated */ checkOf,
  /** @deprecated */ type FieldChecks,
  /** @deprecated */ isAnything,
  /** @deprecated */ isArray,
  /** @deprecated */ isBoolean,
  /** @deprecated */ isBytes,
  /** @deprecated */ isFunction,
  /** @deprecated */ isInteger,
  /** @deprecated */ isNumber,
  /** @deprecated */ isObject,
  /** @deprecated */ isOneOf,
  /** @deprecated */ isOptions,
  /** @deprecated */ isSecret,
  /** @deprecated */ isSignal,
  /** @deprecated */ isText,
  /** @deprecated */ optional,
} from "../api/arguments/checks.js";
export {
  /** @deprecated */ declareCall,
  /** @deprecated */ declareOptions,
} from "../api/arguments/declare-call.js";
export { /** @deprecated */ nearest } from "../api/arguments/nearest.js";
export { /** @deprecated */ shownArgument } from "../api/arguments/shown-argument.js";
export {
  /** @deprecated */ type ChangeSource,
  /** @deprecated */ Changes,
  /** @deprecated */ type ChangesOptions,
} from "../api/changes.js";
export {
  /** @deprecated */ CALL_CHECKS,
  /** @deprecated */ type ClusterView,
  /** @deprecated */ READ_CHECKS,
} from "../api/client-types.js";
export { /** @deprecated */ spanOf } from "../api/key-selection.js";
export { /** @deprecated */ AbstractKvClient } from "../api/kv/abstract-kv-client.js";
export { /** @deprecated */ CLIENT_CALLS } from "../api/kv/client-calls.js";
export {
  /** @deprecated */ checkPut,
  /** @deprecated */ EncodingClient,
} from "../api/kv/encoding-client.js";
export type {
  /** @deprecated */ KvOutcome,
  /** @deprecated */ KvPort,
  /** @deprecated */ KvWriteOutcome,
} from "../api/kv/kv-port.js";
export { /** @deprecated */ LeaseTime } from "../api/kv/lease-time.js";
export type { /** @deprecated */ RangeShape } from "../api/kv/range.js";
export { /** @deprecated */ RELEASE_TIMEOUT_MS } from "../api/kv/release.js";
export { /** @deprecated */ checkTtl } from "../api/kv/ttl.js";
export type { /** @deprecated */ TxnParts } from "../api/kv/txn-steps.js";
export { /** @deprecated */ endsWhileAnswered } from "../api/sessions/ends-while-answered.js";
export { /** @deprecated */ openSession } from "../api/sessions/open-session.js";
export { /** @deprecated */ systemClock } from "../api/system-clock.js";
export { /** @deprecated */ toBytes, /** @deprecated */ toText } from "../api/to-bytes.js";
export { /** @deprecated */ resolveConnectOptions } from "../connections/connect-options.js";
export type { /** @deprecated */ ConnectionOptions } from "../connections/connection.js";
export type { /** @deprecated */ ConnectionPorts } from "../connections/connection-ports.js";
export {
  /** @deprecated */ nodeChannel,
  /** @deprecated */ socketPorts,
} from "../connections/default-ports.js";
export { /** @deprecated */ InboundStream } from "../connections/inbound-stream.js";
export {
  /** @deprecated */ CLUSTER_HEADER,
  /** @deprecated */ FOR_CLUSTER_HEADER,
  /** @deprecated */ withinCluster,
} from "../connections/known-cluster.js";
export { /** @deprecated */ NodeConnections } from "../connections/node-connections.js";
export { /** @deprecated */ FOR_MEMBER_HEADER } from "../connections/relaying-channel.js";
export { /** @deprecated */ failureOfStatus } from "../protocol/call-failure.js";
export type {
  /** @deprecated */ ClientTransport,
  /** @deprecated */ TransportAnswer,
  /** @deprecated */ TransportCallOptions,
  /** @deprecated */ TransportFailure,
  /** @deprecated */ TransportMethod,
  /** @deprecated */ TransportRequest,
  /** @deprecated */ TransportRequestOf,
  /** @deprecated */ TransportResults,
  /** @deprecated */ TransportStream,
  /** @deprecated */ TransportStreamEvent,
  /** @deprecated */ TransportStreamInputs,
  /** @deprecated */ TransportStreamKind,
  /** @deprecated */ TransportStreamMessages,
  /** @deprecated */ TransportStreamOptions,
  /** @deprecated */ TransportStreamRequest,
  /** @deprecated */ TransportStreamRequestOf,
  /** @deprecated */ WriteAnswer,
} from "../protocol/client-transport.js";
export {
  /** @deprecated */ leftOut,
  /** @deprecated */ type WatchInput,
  /** @deprecated */ type WatchOutput,
} from "../protocol/watch-messages.js";
export {
  /** @deprecated */ CODE_TRAILER,
  /** @deprecated */ engineCodeOfNumber,
  /** @deprecated */ engineCodeOfSessionNumber,
  /** @deprecated */ formatLeaderTrailer,
  /** @deprecated */ LEADER_TRAILER,
  /** @deprecated */ parseLeaderTrailer,
  /** @deprecated */ RETRY_AFTER_TRAILER,
  /** @deprecated */ sessionNumberOf,
  /** @deprecated */ WIRE_ERRORS,
  /** @deprecated */ type WireStatus,
} from "../protocol/wire-errors.js";
export {
  /** @deprecated */ additionOf,
  /** @deprecated */ checkedId,
  /** @deprecated */ promotionOf,
  /** @deprecated */ removalOf,
} from "../remote/admin/admin-messages.js";
export { /** @deprecated */ sealedBackup } from "../remote/admin/backup.js";
export { /** @deprecated */ connectAuthPort } from "../remote/admin/remote-auth.js";
export { /** @deprecated */ replaceMember } from "../remote/admin/replace-member.js";
export {
  /** @deprecated */ connectLazilyOver,
  /** @deprecated */ connectOver,
} from "../remote/connect.js";
export type { /** @deprecated */ ClientPorts } from "../remote/remote-backend.js";
export {
  /** @deprecated */ type ChannelSecurity,
  /** @deprecated */ channelSecurity,
} from "./channel-security.js";
export { /** @deprecated */ GrpcCalls } from "./grpc-calls.js";
