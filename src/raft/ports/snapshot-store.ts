import type { LogId, LogIndex } from "../../base/ids.ts";
import type { SnapshotLabel } from "../message.ts";

/**
 * Stores a node's snapshots. A snapshot becomes durable atomically. After a crash, a partial
 * snapshot is removed, or resumed if it was being received.
 */
export interface SnapshotStore {
  /** The newest complete snapshot. */
  readonly newest: SnapshotLabel | undefined;
  /** The complete snapshots on disk, oldest first. */
  readonly retained: readonly SnapshotLabel[];
  /**
   * Starts a snapshot of this node's state. If space is short, all but the newest snapshot are
   * removed. Rejects with `DISK_FULL` if that is not enough.
   */
  create(lastIncluded: LogId): Promise<SnapshotWriter>;
  /**
   * Removes the snapshot that the next commit would remove, so that fewer are on disk at once. The
   * newest snapshot and open ones stay.
   */
  removeDisplaced?(): Promise<void>;
  /** Removes every snapshot except the newest and open ones. @internal */
  removeOlder?(): Promise<void>;

  /** Removes the snapshots that end at or before `index`, except open ones. @internal */
  removeUpTo?(index: LogIndex): Promise<void>;
  /**
   * Starts receiving a snapshot, or resumes one with the same label from `writer.bytes`. A partial
   * snapshot with a different label is discarded.
   */
  receive(label: SnapshotLabel): Promise<SnapshotWriter>;
  /** Opens a complete snapshot. Rejects with `INVALID_REQUEST` if it is no longer retained. */
  open(lastIncluded: LogId): Promise<SnapshotFile>;

  /** Starts the checksum of a label, for a snapshot that is sent without being stored. @internal */
  readonly newHash?: (() => SnapshotHash) | undefined;
}

/** An incremental SHA-256. @internal */
export interface SnapshotHash {
  update(bytes: Uint8Array): void;
  digest(): Uint8Array;
}

export interface SnapshotWriter {
  /** Bytes written so far. */
  readonly bytes: number;
  /** Appends bytes. Calls must not overlap. Rejects with `DISK_FULL` or `STORAGE_IO_ERROR`. */
  write(bytes: Uint8Array): Promise<void>;
  /**
   * Makes the snapshot durable and removes older ones beyond the retention limit, unless they are
   * open. Rejects with `DATA_CORRUPTION` if the bytes do not match the expected checksum.
   */
  commit(): Promise<SnapshotLabel>;
  /** Removes the partial snapshot. Idempotent. */
  abort(): Promise<void>;
  /** Closes the writer but keeps the partial snapshot for a later `receive`. Idempotent. */
  suspend(): Promise<void>;
}

/** A complete snapshot. It is not deleted while it is open. */
export interface SnapshotFile {
  readonly label: SnapshotLabel;
  /** The file's path, for use in corruption errors. */
  readonly path?: string;
  /** Reads `length` bytes starting at `position`, or fewer at the end of the file. */
  read(position: number, length: number): Promise<Uint8Array>;
  /**
   * Streams the whole file in pieces of about `pieceBytes`. Rejects after the last piece with
   * `DATA_CORRUPTION` if the checksum does not match, so trust nothing until the stream ends.
   */
  pieces(pieceBytes: number): AsyncIterable<Uint8Array>;
  /** Closes the file. Idempotent. */
  close(): Promise<void>;
}
