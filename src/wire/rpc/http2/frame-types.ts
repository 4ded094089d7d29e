/** Frame types (RFC 9113, section 6). @internal */
export const FRAME = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

/** Frame flags. A bit's meaning depends on the frame type. */
export const FLAG = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

/** Error codes for RST_STREAM and GOAWAY (RFC 9113, section 7). @internal */
export const H2_CODE = {
  noError: 0,
  protocolError: 1,
  internalError: 2,
  flowControlError: 3,
  streamClosed: 5,
  frameSizeError: 6,
  refusedStream: 7,
  cancel: 8,
  compressionError: 9,
  enhanceYourCalm: 11,
} as const;

/** An HTTP/2 error code. @internal */
export type H2Code = (typeof H2_CODE)[keyof typeof H2_CODE];

/** SETTINGS identifiers (RFC 9113, section 6.5.2). @internal */
export const SETTING = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const FRAME_HEADER_BYTES = 9;
/** The default SETTINGS_MAX_FRAME_SIZE, which every peer supports. We never advertise more. */
export const FRAME_PAYLOAD_BYTES = 16_384;
export const WINDOW_BYTES_DEFAULT = 65_535;
export const WINDOW_BYTES_MAX = 2 ** 31 - 1;

/** The payload of a PING that measures the round-trip time. Keepalives carry 0. */
export const PROBE_PING_ID = 2;

/**
 * The payload of a PING ("memb") by which a node tells its clients that the members have changed. It
 * needs no open stream, and other clients merely acknowledge it.
 */
export const MEMBERS_PING_ID = 0x6d65_6d62;
