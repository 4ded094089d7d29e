/** Types and status codes of gRPC calls, and address parsing. Nothing here does I/O. */

export { CALL_STATUS, type CallStatus, callStatusName } from "./call-status.js";
export type {
  CallChannel,
  CallEnd,
  CallHeaders,
  CallListener,
  CallStart,
  NodeChannel,
  OpenCall,
  ReceivedHeaders,
} from "./call-types.js";
export {
  endpointsMax,
  type HostPort,
  isSocket,
  type ParseHostPortOptions,
  parseEndpoints,
  parseHostPort,
} from "./endpoints.js";
export { HEALTH_PATH, pathOf } from "./method-path.js";
