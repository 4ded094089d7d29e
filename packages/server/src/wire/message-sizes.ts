/**
 * Size limits for messages between nodes. Anything that one hop accepts must fit through every
 * later hop, because a log entry that cannot be replicated would block the cluster permanently.
 * Limits on commands and batches derive from `requestBytesMax`, which is the same on all members.
 * Senders enforce no limit: a logged entry must be sent even if it was written under other
 * settings.
 */

/** A generous allowance for command, entry, append and request framing. */
export const REQUEST_OVERHEAD_BYTES = 64 * 1024;
/** An allowance for command, entry and batch framing and the segment header. */
const segmentOverheadBytes = 4096;

/** Maximum size of a response from another node. Snapshot chunks are far smaller. */
export const PEER_ANSWER_BYTES_MAX = 16 * 1024 * 1024;

/** Maximum snapshot bytes buffered per peer before they are written. */
export const INSTALL_BYTES_MAX = 16 * 1024 * 1024;

/** Lower bound for a peer's send queue limit: twice the default in-flight window. */
const peerQueueBytesMin = 32 * 1024 * 1024;
/** The smallest configurable size for appends and snapshot chunks. */
const partBytesMin = 1024;

/** The settings from which message sizes are derived. */
export interface SizeSettings {
  readonly requestBytesMax: number;
  readonly segmentBytes: number;
  readonly appendBytesMax: number;
  readonly inflightBytesMax: number;
  readonly snapshotChunkBytes: number;
}

export interface MessageSizes {
  /** The largest command that fits in both a log segment and a request to a follower. */
  readonly commandBytesMax: number;
  /** Maximum bytes of entries batched into one append. A larger entry is sent alone. */
  readonly appendBytesMax: number;
  readonly snapshotChunkBytes: number;
  /**
   * Maximum bytes queued per peer. It exceeds the core's in-flight window plus one extra request,
   * so only a broken connection reaches it.
   */
  readonly peerQueueBytesMax: number;
}

export function messageSizes(settings: SizeSettings): MessageSizes {
  const { requestBytesMax, segmentBytes, appendBytesMax, snapshotChunkBytes } = settings;
  const room = requestBytesMax - REQUEST_OVERHEAD_BYTES;
  const partMax = Math.max(partBytesMin, room);
  return {
    commandBytesMax: Math.min(room, segmentBytes - segmentOverheadBytes),
    appendBytesMax: Math.min(appendBytesMax, partMax),
    snapshotChunkBytes: Math.min(snapshotChunkBytes, partMax),
    peerQueueBytesMax: Math.max(peerQueueBytesMin, settings.inflightBytesMax + requestBytesMax),
  };
}
