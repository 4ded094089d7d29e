import type { DirectorySpace } from "../../../client/api/admin/space-types.ts";
import { SEGMENT_BYTES_MIN } from "../../../store/storage/log/segment-sizes.ts";
import type { FileBytes } from "../../../store/storage/node/measure-files.ts";

/** The logical sizes of a store. */
export interface StoredSizes {
  readonly keys: number;
  readonly liveBytes: number;
  readonly historyBytes: number;
}

/** A snapshot stores about this much with each key: its revisions, and the framing. */
const recordBytes = 24;

export function totalOf({ logBytes, snapshotBytes, spareBytes, otherBytes }: FileBytes): number {
  return logBytes + snapshotBytes + spareBytes + otherBytes;
}

/** Assigns the live data and the history to the files that hold them. See `DirectorySpace`. */
export function splitDirectory(files: FileBytes, stored: StoredSizes): DirectorySpace {
  const { spareBytes, otherBytes } = files;
  const holdingBytes = files.snapshotBytes + files.logBytes;
  // One command can make several copies of a value, and a file system may compress.
  const liveBytes = Math.min(stored.liveBytes, holdingBytes);
  const historyBytes = Math.min(stored.historyBytes, holdingBytes - liveBytes);
  const snapshotBytes = Math.max(0, files.snapshotBytes - liveBytes - historyBytes);
  const logBytes = holdingBytes - liveBytes - historyBytes - snapshotBytes;
  const totalBytes = totalOf(files);
  // A compacted directory has one snapshot, the current log file and the prepared one.
  const neededBytes = liveBytes + stored.keys * recordBytes + 2 * SEGMENT_BYTES_MIN + otherBytes;
  return {
    ...{ totalBytes, liveBytes, historyBytes, snapshotBytes, logBytes, spareBytes, otherBytes },
    reclaimableBytes: Math.max(0, totalBytes - neededBytes),
  };
}
