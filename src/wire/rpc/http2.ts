/** gRPC over HTTP/2: framing, flow control, TLS, and the client and server ends of a connection. */

export { endOfHeaders } from "./client/call-result.js";
export {
  attachDialPolicy,
  type ClientTls,
  type DialPolicy,
  type TlsContext,
  type TlsSource,
  type TlsVersion,
  tlsContextOf,
  tlsSourceOf,
} from "./client/client-tls.js";
export { Http2Calls, type Http2CallsOptions } from "./client/http2-calls.js";
export { type ChannelOptions, Http2Channel } from "./client/http2-channel.js";
export { socketPlace } from "./client/socket-place.js";
export { connectFailure } from "./client/tls-failure.js";
export { ByteQueue } from "./http2/byte-queue.js";
export { outgoingConnectionErrors } from "./http2/connection-errors.js";
export { ConnectionFault } from "./http2/connection-fault.js";
export { ACCEPTED_ENCODINGS } from "./http2/decompression.js";
export { FrameReader } from "./http2/frame-reader.js";
export { FRAME, H2_CODE, type H2Code, SETTING } from "./http2/frame-types.js";
export { HeaderEncoder, type HeaderFields } from "./http2/header-encoder.js";
export { HeaderList } from "./http2/header-list.js";
export { HpackDecoder } from "./http2/hpack-decoder.js";
export { Http2Connection } from "./http2/http2-connection.js";
export { Http2Stream, type StreamListener } from "./http2/http2-stream.js";
export {
  type BadMessage,
  MESSAGE_PREFIX_BYTES,
  type MessageListener,
  MessageReader,
} from "./http2/message-reader.js";
export type { HeaderField } from "./http2/static-table.js";
export { WINDOW_BYTES } from "./http2/windows.js";
export { type ConnectionLimits, ConnectionMonitor } from "./server/connection-monitor.js";
export { GRPC_ONLY, NO_ETCD_API, startsHttp1 } from "./server/preface.js";
export { RequestHeaders } from "./server/request-headers.js";
export { ServerConnection } from "./server/server-connection.js";
