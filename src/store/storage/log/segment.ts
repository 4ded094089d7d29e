import type { LogId } from "../../../base/ids.ts";
import type { FileHandle } from "../file-system.ts";
import type { Nonce } from "../format/batch-header.ts";
import { SECTOR_BYTES } from "../format/log-format.ts";
import { RunTable } from "./run-table.ts";

/** A segment file that is prepared, synced and named, but has no batches yet. */
export interface HeldSegment {
  readonly ordinal: number;
  readonly path: string;
  readonly file: FileHandle;
  readonly bytes: number;
}

/** A segment that is part of the log. */
export class Segment {
  readonly ordinal: number;
  readonly path: string;
  readonly file: FileHandle;
  /** Size of the file. */
  readonly bytes: number;
  readonly nonce: Nonce;
  /** The nonce that the next segment will use. */
  readonly nextNonce: Nonce;
  /** The last entry before this segment, as recorded in its first batch. */
  readonly position: LogId;
  /** The runs of entries in this segment that no later run replaced. */
  readonly runs = new RunTable();
  /** Offset of the next batch. Everything before it is durable. */
  end = 0;
  /**
   * Whether the segment holds exactly the entries after `position`, each written once and all from
   * one term.
   */
  isPlain?: boolean = true;
  /** The last entry, set while the segment is unread. `runs` then holds one placeholder run. */
  unreadTo?: LogId | undefined;
  /** Whether part of the segment is unreadable. */
  isDamaged?: boolean = false;

  constructor(held: HeldSegment, identity: Pick<Segment, "nonce" | "nextNonce" | "position">) {
    this.ordinal = held.ordinal;
    this.path = held.path;
    this.file = held.file;
    this.bytes = held.bytes;
    this.nonce = identity.nonce;
    this.nextNonce = identity.nextNonce;
    this.position = identity.position;
  }

  /** Whether a batch fits while leaving the last sector free for the `roll` batch. */
  hasRoomFor(batchBytes: number): boolean {
    return this.end + batchBytes + SECTOR_BYTES <= this.bytes;
  }
}
