import type { EngineErrorCode, LogId, LogIndex, Member, NodeId } from "@d-engine/core";

/**
 * The way out that loses least.
 *
 * - `none`: nothing is damaged; `obstacles` may still keep the node from starting;
 * - `mend`: what is damaged is not needed, and nothing is lost;
 * - `goBack`: a node that is alone goes back to the newest state that can be read;
 * - `rejoin`: a member of a cluster joins it again as a new one: with a shortened log it could elect
 *   a leader that lacks what it had acknowledged (I4). Also for a node that was removed;
 * - `salvage`: who else was a member cannot be told; a backup can be made of what is left;
 * - `nothingLeft`: no state can be read.
 */
export type Remedy = "none" | "mend" | "goBack" | "rejoin" | "salvage" | "nothingLeft";

/** What a data directory holds, what of it is damaged, and what can be done. */
export interface RepairReport {
  /** Absolute. */
  readonly dataDir: string;
  /** Whether a repair that had been interrupted was finished by looking. */
  readonly hasFinished: boolean;
  /** `undefined` when the directory's identity is lost. */
  readonly nodeId: NodeId | undefined;
  /** As far as the changes of them can be read. */
  readonly members: readonly Member[];
  /** Files that are not what was written; the first is the one that a start names. */
  readonly damages: readonly DamagedPlace[];
  /** Snapshots, oldest first. */
  readonly snapshots: readonly {
    readonly lastIncluded: LogId;
    readonly isDamaged: boolean;
  }[];
  /** Entries that can be read without damage between them, in the order in which they were written. */
  readonly readable: readonly { readonly first: LogIndex; readonly last: LogId }[];
  /** The newest entry that is known to have been committed, and so acknowledged. */
  readonly commitIndex: LogIndex;
  /** What `salvage` saves and `goBack` goes back to; `undefined` when sound, or nothing is left. */
  readonly state: ReadableContent | undefined;
  /** Entries that are not in that state; `undefined` when none is lost. */
  readonly lost: LostEntries | undefined;
  readonly remedy: Remedy;
  /** Problems other than damage that would stop a start. Absent if there are none. */
  readonly obstacles?: readonly StartObstacle[];
  /**
   * Present if intact data contradicts other intact data, as when two processes wrote to the
   * directory. Acknowledged writes may then be missing even before `lost.from`.
   */
  readonly hasConflict?: true;
  /** Present if the data is that of a custom state machine, whose commands were not checked. */
  readonly isCustom?: true;
}

export interface StartObstacle {
  /** Such as `NODE_REMOVED` or `STORAGE_PERMISSION_DENIED`. */
  readonly code: EngineErrorCode;
  /** The file or directory concerned. */
  readonly file: string;
  readonly what: string;
}

export interface DamagedPlace {
  readonly file: string;
  /** Where the damage begins; `undefined` when the file is wrong as a whole. */
  readonly offset: number | undefined;
  readonly what: string;
}

export interface ReadableContent {
  /** The last entry whose effect it has. */
  readonly last: LogId;
  readonly revision: number;
  /** Those that end with a lease are not restored, and not counted. */
  readonly keys: number;
}

export interface LostEntries {
  readonly from: LogIndex;
  /** The highest index that is known of; there may have been more. */
  readonly to: LogIndex;
}
