import type { EngineErrorCode } from "../../../base/errors.ts";
import type { LogId, LogIndex, NodeId } from "../../../base/ids.ts";
import type { Member } from "../../../raft/membership/configuration.ts";

/**
 * The recommended repair, chosen to lose the least data.
 *
 * - `none`: nothing is damaged, though `obstacles` may still prevent startup.
 * - `mend`: the damaged data is not needed, so nothing is lost.
 * - `goBack`: a single-node cluster rolls back to its latest readable state. If only pages are
 *   damaged, it keeps all readable keys, including those with a lease.
 * - `rejoin`: the node must join its cluster again as a new member. Otherwise, with its truncated
 *   log, it could help elect a leader that lacks entries that it had acknowledged. Also used for a
 *   removed node.
 * - `salvage`: the membership is unknown, but the remaining data can be saved as a backup.
 * - `nothingLeft`: no state is readable.
 */
export type Remedy = "none" | "mend" | "goBack" | "rejoin" | "salvage" | "nothingLeft";

/** Describes a data directory's contents, any damage, and the recommended repair. */
export interface RepairReport {
  /** The absolute path of the data directory. */
  readonly dataDir: string;
  /** Whether opening the directory completed an earlier, interrupted repair. */
  readonly hasFinished: boolean;
  /** The node's id, or `undefined` if the directory's identity is lost. */
  readonly nodeId: NodeId | undefined;
  /** The members, according to the readable membership changes. */
  readonly members: readonly Member[];
  /** The damage found. The first item is the one that a failed startup reports. */
  readonly damages: readonly DamagedPlace[];
  /** The snapshots in the directory, oldest first. */
  readonly snapshots: readonly {
    readonly lastIncluded: LogId;
    readonly isDamaged: boolean;
  }[];
  /** The checkpoint in the directory. Omitted if there is none. */
  readonly checkpoint?: { readonly lastIncluded: LogId; readonly isDamaged: boolean };
  /**
   * The data in the checkpoint's damaged pages. Omitted if there are none, or if the checkpoint
   * was not read because it is not needed.
   */
  readonly affected?: AffectedData & {
    /** Whether `state` lacks this data. Otherwise the log or a snapshot still has it. */
    readonly isLost: boolean;
  };
  /** The ranges of undamaged log entries, in the order in which they were written. */
  readonly readable: readonly { readonly first: LogIndex; readonly last: LogId }[];
  /** The index of the last entry known to be committed, and therefore acknowledged. */
  readonly commitIndex: LogIndex;
  /** The state that `salvage` saves and `goBack` restores. Unset if undamaged or empty. */
  readonly state: ReadableContent | undefined;
  /** The entries missing from `state`, or `undefined` if none are lost. */
  readonly lost: LostEntries | undefined;
  readonly remedy: Remedy;
  /** Problems other than damage that would prevent startup. Omitted if there are none. */
  readonly obstacles?: readonly StartObstacle[];
  /**
   * Present if intact data contradicts other intact data, as when two processes wrote to the
   * directory. Acknowledged writes may then be missing even before `lost.from`.
   */
  readonly hasConflict?: true;
  /** Present if the data is that of a custom state machine, whose commands were not checked. */
  readonly isCustom?: true;
  /**
   * Present if the store may have required authentication in writes that are lost. A repair or
   * salvage then turns it on, so that the data is not open to the network.
   */
  readonly turnsAuthenticationOn?: true;
}

/** The data in the damaged pages at the time of the checkpoint. Later puts may have replaced keys. */
export interface AffectedData {
  /** The number of keys. */
  readonly keys: number;
  /** Which keys these are. At most 10,000 items are listed. */
  readonly items: readonly AffectedKeys[];
  /** Whether events or earlier values are affected. */
  readonly hasHistory: boolean;
  /** Whether leases, expiry times or their indexes are affected. */
  readonly hasLeaseData: boolean;
  /**
   * The ranges that were filled from older pages, in key order. Omitted if there are none. If there
   * are some, `keys` is a lower bound.
   */
  readonly older?: readonly OlderKeys[];
  /**
   * Present if the pages were found without a root. Nothing then says how many keys are missing,
   * and users and roles are outdated or lost.
   */
  readonly isRootLost?: true;
}

/** A range that may lack the puts and deletes after `revision`. Without `to`, it has no upper bound. */
export interface OlderKeys {
  readonly from: Uint8Array;
  readonly to: Uint8Array | undefined;
  /** The number of keys in the range that may be outdated, or may have been deleted. */
  readonly keys: number;
  readonly revision: number;
}

/** How far one step of a repair has come. */
export interface RepairProgress {
  readonly step: string;
  readonly done: number;
  /** An estimate, if there is one. */
  readonly total?: number | undefined;
  /** @defaultValue "bytes" */
  readonly unit?: string | undefined;
}

export type AffectedKeys =
  /** This many keys in [`from`, `to`). Without `to`, the range has no upper bound. */
  | {
      readonly kind: "range";
      readonly from: Uint8Array;
      readonly to: Uint8Array | undefined;
      readonly keys: number;
    }
  /** A key whose large value is damaged, or whose lease or expiry time is. */
  | { readonly kind: "value" | "lease"; readonly key: Uint8Array };

export interface StartObstacle {
  /** The error code, such as `NODE_REMOVED` or `STORAGE_PERMISSION_DENIED`. */
  readonly code: EngineErrorCode;
  /** The affected file or directory. */
  readonly file: string;
  readonly what: string;
}

export interface DamagedPlace {
  readonly file: string;
  /** The byte offset of the damage, or `undefined` if the whole file is affected. */
  readonly offset: number | undefined;
  readonly what: string;
}

export interface ReadableContent {
  /** The last log entry included in the state. */
  readonly last: LogId;
  readonly revision: number;
  /** The number of keys. Keys attached to a granted lease count only if `goBack` keeps them. */
  readonly keys: number;
}

export interface LostEntries {
  readonly from: LogIndex;
  /** The highest known index. Later entries may have been lost too. */
  readonly to: LogIndex;
}
