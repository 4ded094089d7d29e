import type { FileSystem } from "../file-system.ts";

/**
 * Dependencies and settings shared by all parts of a snapshot store, with defaults already applied.
 */
export interface SnapshotContext {
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly snapshotsKept: number;
  /**
   * Bytes written between syncs. This bounds how much of a partial snapshot a crash can lose, and
   * how long the log may wait for the disk.
   */
  readonly syncBytes: number;
}

/** Chunk size for hashing, reading and writing. The event loop runs between chunks. */
export const PIECE_BYTES = 256 * 1024;

/** The default `syncBytes`. With larger values, synced log writes take 20 ms or more. */
export const SYNC_BYTES = 1024 * 1024;
