/**
 * Internals that stay exported because earlier releases exported them. Do not add to this list: our
 * own packages import from `@d-engine/client/internal` or `@d-engine/rpc`.
 */

export { nearest } from "../../base/nearest.ts";
export {
  strangeCharacter,
  userPem,
  userSecret,
  userText,
} from "../../platform/user-files/user-text.ts";
export { CALL_STATUS, type CallStatus, callStatusName } from "../../wire/rpc/call-status.ts";
export type {
  CallChannel,
  CallEnd,
  CallHeaders,
  CallListener,
  CallStart,
  NodeChannel,
  OpenCall,
  ReceivedHeaders,
} from "../../wire/rpc/call-types.ts";
export { type TlsContext, tlsContextOf, tlsSourceOf } from "../../wire/rpc/client/client-tls.ts";
export { Http2Calls, type Http2CallsOptions } from "../../wire/rpc/client/http2-calls.ts";
export { socketPlace } from "../../wire/rpc/client/socket-place.ts";
export { connectFailure } from "../../wire/rpc/client/tls-failure.ts";
export {
  endpointsMax,
  type HostPort,
  isSocket,
  type ParseHostPortOptions,
  parseEndpoints,
  parseHostPort,
} from "../../wire/rpc/endpoints.ts";
export { ByteQueue } from "../../wire/rpc/http2/byte-queue.ts";
export { outgoingConnectionErrors } from "../../wire/rpc/http2/connection-errors.ts";
export { ConnectionFault } from "../../wire/rpc/http2/connection-fault.ts";
export { ACCEPTED_ENCODINGS } from "../../wire/rpc/http2/decompression.ts";
export { FrameReader } from "../../wire/rpc/http2/frame-reader.ts";
export { FRAME, H2_CODE, type H2Code, SETTING } from "../../wire/rpc/http2/frame-types.ts";
export { HeaderEncoder, type HeaderFields } from "../../wire/rpc/http2/header-encoder.ts";
export { HeaderList } from "../../wire/rpc/http2/header-list.ts";
export { HpackDecoder } from "../../wire/rpc/http2/hpack-decoder.ts";
export { Http2Connection } from "../../wire/rpc/http2/http2-connection.ts";
export { Http2Stream, type StreamListener } from "../../wire/rpc/http2/http2-stream.ts";
export {
  type BadMessage,
  type MessageListener,
  MessageReader,
} from "../../wire/rpc/http2/message-reader.ts";
export type { HeaderField } from "../../wire/rpc/http2/static-table.ts";
export { WINDOW_BYTES } from "../../wire/rpc/http2/windows.ts";
export { pathOf } from "../../wire/rpc/method-path.ts";
export { /** @deprecated */ ADMIN_CALLS } from "../api/admin/admin-calls.ts";
export {
  /** @deprecated */ type AuthPort,
  /** @deprecated */ type AuthRequest,
  /** @deprecated */ PortAuthAdmin,
} from "../api/admin/auth-admin.ts";
export {
  /** @deprecated */ NO_CLUSTER_SECRET_WARNING,
} from "../api/admin/cluster-secret-warning.ts";
export { /** @deprecated */ keyArgument } from "../api/argument-bytes.ts";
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
} from "../api/arguments/checks.ts";
export {
  /** @deprecated */ declareCall,
  /** @deprecated */ declareOptions,
} from "../api/arguments/declare-call.ts";
export { /** @deprecated */ shownArgument } from "../api/arguments/shown-argument.ts";
export {
  /** @deprecated */ type ChangeSource,
  /** @deprecated */ Changes,
  /** @deprecated */ type ChangesOptions,
} from "../api/changes.ts";
export {
  /** @deprecated */ CALL_CHECKS,
  /** @deprecated */ type ClusterView,
  /** @deprecated */ READ_CHECKS,
} from "../api/client-types.ts";
export { /** @deprecated */ spanOf } from "../api/key-selection.ts";
export { /** @deprecated */ AbstractKvClient } from "../api/kv/abstract-kv-client.ts";
export { /** @deprecated */ CLIENT_CALLS } from "../api/kv/client-calls.ts";
export {
  /** @deprecated */ checkPut,
  /** @deprecated */ EncodingClient,
} from "../api/kv/encoding-client.ts";
export type {
  /** @deprecated */ KvOutcome,
  /** @deprecated */ KvPort,
  /** @deprecated */ KvWriteOutcome,
} from "../api/kv/kv-port.ts";
export { /** @deprecated */ LeaseTime } from "../api/kv/lease-time.ts";
export type { /** @deprecated */ RangeShape } from "../api/kv/range.ts";
export { /** @deprecated */ RELEASE_TIMEOUT_MS } from "../api/kv/release.ts";
export { /** @deprecated */ checkTtl } from "../api/kv/ttl.ts";
export type { /** @deprecated */ TxnParts } from "../api/kv/txn-steps.ts";
export { /** @deprecated */ endsWhileAnswered } from "../api/sessions/ends-while-answered.ts";
export { /** @deprecated */ openSession } from "../api/sessions/open-session.ts";
export { /** @deprecated */ systemClock } from "../api/system-clock.ts";
export { /** @deprecated */ toBytes, /** @deprecated */ toText } from "../api/to-bytes.ts";
export { /** @deprecated */ resolveConnectOptions } from "../connections/connect-options.ts";
export type { /** @deprecated */ ConnectionOptions } from "../connections/connection.ts";
export type { /** @deprecated */ ConnectionPorts } from "../connections/connection-ports.ts";
export {
  /** @deprecated */ nodeChannel,
  /** @deprecated */ socketPorts,
} from "../connections/default-ports.ts";
export { /** @deprecated */ InboundStream } from "../connections/inbound-stream.ts";
export {
  /** @deprecated */ CLUSTER_HEADER,
  /** @deprecated */ FOR_CLUSTER_HEADER,
  /** @deprecated */ withinCluster,
} from "../connections/known-cluster.ts";
export { /** @deprecated */ NodeConnections } from "../connections/node-connections.ts";
export { /** @deprecated */ FOR_MEMBER_HEADER } from "../connections/relaying-channel.ts";
export { /** @deprecated */ failureOfStatus } from "../protocol/call-failure.ts";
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
} from "../protocol/client-transport.ts";
export {
  /** @deprecated */ leftOut,
  /** @deprecated */ type WatchInput,
  /** @deprecated */ type WatchOutput,
} from "../protocol/watch-messages.ts";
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
} from "../protocol/wire-errors.ts";
export {
  /** @deprecated */ additionOf,
  /** @deprecated */ checkedId,
  /** @deprecated */ promotionOf,
  /** @deprecated */ removalOf,
} from "../remote/admin/admin-messages.ts";
export { /** @deprecated */ sealedBackup } from "../remote/admin/backup.ts";
export { /** @deprecated */ connectAuthPort } from "../remote/admin/remote-auth.ts";
export { /** @deprecated */ replaceMember } from "../remote/admin/replace-member.ts";
export {
  /** @deprecated */ connectLazilyOver,
  /** @deprecated */ connectOver,
} from "../remote/connect.ts";
export type { /** @deprecated */ ClientPorts } from "../remote/remote-backend.ts";
export {
  /** @deprecated */ type ChannelSecurity,
  /** @deprecated */ channelSecurity,
} from "./channel-security.ts";
export { /** @deprecated */ GrpcCalls } from "./grpc-calls.ts";
