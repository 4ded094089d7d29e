import type { FileStatus } from "../file-system.ts";

/** The facts that a file records about itself, so that a copy can be detected. */
export interface RecordedOrigin {
  /** The only field that version 0.3.0 writes and compares. */
  readonly origin?: string | undefined;
  /** Decides if the writer or the reader cannot see birth times. */
  readonly inode?: string | undefined;
}

/** Returns what to record for a file. */
export function originOf(status: FileStatus | undefined): RecordedOrigin {
  // File systems without birth times, such as FUSE, tend to renumber their inodes at each mount.
  if (status?.origin === undefined) return {};
  const { origin, inode } = status;
  return status.originIsChangeTime ? { inode } : { origin, inode };
}

/**
 * Whether the file with `status` is not the one that was recorded. For a record of version 0.3.0, a
 * new change time may mean a `chown` or a copy, and the safe answer is a copy.
 */
export function isCopied(
  { origin, inode }: RecordedOrigin,
  status: FileStatus | undefined,
): boolean {
  const lacksBirthTime = origin === undefined || status?.originIsChangeTime === true;
  if (lacksBirthTime && inode !== undefined) return inode !== status?.inode;
  return origin !== undefined && origin !== status?.origin;
}
