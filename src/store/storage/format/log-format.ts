/**
 * The on-disk log, format version 1. All integers are little-endian, and byte ranges are half-open.
 *
 * A log is a directory of segments. A segment is a file named by its ordinal (1, 2, 3 …), and
 * segments may differ in size. Each is fully written and synced before first use, so later writes never change its metadata or
 * run out of space. Batches fill the segments in order, front to back. A batch is a single write
 * that starts on a 512-byte boundary, is zero-padded to the next boundary, and never spans
 * segments:
 *
 *     [0, 4)    magic "DELW"                [32, 36)  payload length P, without header and padding
 *     [4, 6)    format version              [36, 40)  CRC-32 of payload and padding
 *     [6, 7)    kind of batch               [40, 60)  zeros
 *     [7, 8)    zero                        [60, 64)  CRC-32 of bytes [0, 60)
 *     [8, 16)   nonce of the segment        [64, 64 + P)  payload
 *     [16, 24)  sequence number             … zeros up to the next boundary
 *     [24, 32)  commit index known when it was written
 *
 * Kinds of batches:
 *
 * - `segment`: the first batch of every segment. It is exactly one sector, written on its own, and
 *   durable before the next write starts. (Merging it into the first data write would save one sync
 *   per segment, but a torn write could then leave entries after a damaged header.) Payload: format
 *   version (4), flags (4; 1 = has a hard state), ordinal (8), nonce of the *next* segment (8),
 *   size of this file (8), index (8) and term (8) of the last entry before this segment, hard
 *   state: term (8), vote (4; 0 = none), zeros (4), election timeout (8, float), and whether the
 *   previous segment is plain (4; 1 = yes, 0 = no or unknown). A plain segment holds exactly the
 *   entries between its own position and the next segment's, each once and all of one term.
 * - `data`: a sequence of records, each starting with a kind byte and three zeros. Hard state (1):
 *   vote (4), term (8), election timeout (8, float). Run of entries of one term (2): count (4),
 *   first index (8), term (8), term of the entry before the run (8), length of the entries (4),
 *   zeros (4), then each entry's length (4) and bytes. A run replaces all entries from its first
 *   index on. Reset (3): zeros (4), index (8), term (8). A reset means that a snapshot replaced the
 *   log: all earlier entries are discarded, and the log continues right after this position.
 * - `seal`: no payload. Written when the log goes idle, so that the last data batch is followed by
 *   a valid batch. A second one records a commit index that arrived after the first.
 * - `roll`: no payload. Ends every segment that has a successor, so that a missing last file is
 *   detected. Every segment reserves its last sector for it.
 *
 * Sequence numbers increase by one per batch, across segments. At most one write is in flight, so
 * only the newest batch can be torn, and no batch with a higher sequence number and the right nonce
 * can exist after a torn one. Recovery relies on this:
 *
 * - A bad batch *with* a later valid batch was once durable and is now damaged. Recovery fails.
 * - A bad batch *without* one was never acknowledged. Recovery discards it and, before anything
 *   else, overwrites its first sector with a seal of the same sequence number. Only payload bytes
 *   remain, and they cannot form a valid header with this segment's nonce and a higher sequence
 *   number: the nonce is random and never leaves the process, and recovery looks for headers only
 *   at sector boundaries. So no part of a torn batch is ever accepted, however often the node
 *   crashes afterward.
 *
 * Segments covered by a snapshot are kept for followers. If such a segment is plain (see above),
 * startup reads only its first sector; the rest is checked when a follower needs it. Damage there
 * loses nothing, because the snapshot has the data, and the log then starts after that segment.
 *
 * The nonce distinguishes the generations of a recycled file. Each use gets a new one, recorded in
 * the previous segment, so a segment's later batches can be recognized even if its first sector is
 * damaged.
 */
export const FORMAT_VERSION = 1;

/** The unit that a disk writes atomically. */
export const SECTOR_BYTES = 512;

export const BATCH_HEADER_BYTES = 64;

/**
 * Bytes per segment that are unavailable for data: the first sector, and the last one, which is
 * reserved for the `roll` batch.
 */
export const SEGMENT_OVERHEAD_BYTES = 2 * SECTOR_BYTES;

/** Rounds `bytes` up to whole sectors. */
export function padToSector(bytes: number): number {
  return Math.ceil(bytes / SECTOR_BYTES) * SECTOR_BYTES;
}
