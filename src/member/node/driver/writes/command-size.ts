/** A generous allowance for command, entry, append and request framing. */
export const REQUEST_OVERHEAD_BYTES = 64 * 1024;
/** An allowance for command, entry and batch framing and the segment header. */
const segmentOverheadBytes = 4096;

/** The settings that limit the size of a command. */
export interface CommandSizeSettings {
  readonly requestBytesMax?: number | undefined;
  readonly segmentBytes?: number | undefined;
}

/** Returns the largest command that fits in both a log segment and a request to a follower. */
export function commandBytesWithin({
  requestBytesMax = Number.POSITIVE_INFINITY,
  segmentBytes = Number.POSITIVE_INFINITY,
}: CommandSizeSettings): number {
  return Math.min(requestBytesMax - REQUEST_OVERHEAD_BYTES, segmentBytes - segmentOverheadBytes);
}

/** The limit that the other members' settings put on the size of a command. */
export interface CommandLimit {
  readonly bytesMax: number;
  /** The member whose settings allow no more, or `undefined` if that is this node. */
  readonly setBy: number | undefined;
}
