/**
 * Size limits for messages between nodes. A log entry that cannot be replicated would block the
 * cluster permanently, so members send and accept any entry, even one that was written under other
 * settings (rule: member-limits). Commands and batches still stay within `requestBytesMax`.
 */
import {
  commandBytesWithin,
  REQUEST_OVERHEAD_BYTES,
} from "../../node/driver/writes/command-size.ts";

export { REQUEST_OVERHEAD_BYTES };

/** The upper limit of `requestBytesMax`, and thus of any message that a member can send. */
export const REQUEST_BYTES_BOUND = 1024 * 1024 * 1024;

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
  const { requestBytesMax, appendBytesMax, snapshotChunkBytes } = settings;
  const room = requestBytesMax - REQUEST_OVERHEAD_BYTES;
  const partMax = Math.max(partBytesMin, room);
  return {
    commandBytesMax: commandBytesWithin(settings),
    appendBytesMax: Math.min(appendBytesMax, partMax),
    snapshotChunkBytes: Math.min(snapshotChunkBytes, partMax),
    peerQueueBytesMax: Math.max(peerQueueBytesMin, settings.inflightBytesMax + requestBytesMax),
  };
}
