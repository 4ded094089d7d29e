/**
 * Types of frames (RFC 9113, section 6).
 * @internal
 */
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

/** Flags of frames. The same bit means different things in different types. */
export const FLAG = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

/**
 * What a stream or a connection is ended with (RFC 9113, section 7).
 * @internal
 */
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

/**
 * One of `H2_CODE`.
 * @internal
 */
export type H2Code = (typeof H2_CODE)[keyof typeof H2_CODE];

/**
 * What one end tells the other of itself (RFC 9113, section 6.5.2).
 * @internal
 */
export const SETTING = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const FRAME_HEADER_BYTES = 9;
/** The size of frames that everybody takes, and the largest that this node asks for. */
export const FRAME_PAYLOAD_BYTES = 16_384;
export const WINDOW_BYTES_DEFAULT = 65_535;
export const WINDOW_BYTES_MAX = 2 ** 31 - 1;
