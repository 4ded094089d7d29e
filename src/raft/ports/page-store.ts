import { EngineError } from "../../base/errors.ts";
import type { LogId } from "../../base/ids.ts";
import type { SnapshotFile } from "./snapshot-store.ts";
import type { StateRestoration, StateSnapshot } from "./state-machine.ts";

/** Reads the immutable files that hold a state's pages. Files are numbered from 1. @internal */
export interface PageSource {
  /** Computes an unsigned, zlib-compatible CRC-32. */
  readonly crc32: (data: Uint8Array) => number;
  /**
   * Fills `target` from `offset` on, and blocks until it has. Returns false if the file has been
   * deleted because nothing needed it.
   *
   * @throws EngineError `STORAGE_IO_ERROR`, or `DATA_CORRUPTION` if the file is missing or short
   */
  read(file: number, offset: number, target: Uint8Array): boolean;
  pathOf(file: number): string;
}

/** The stored checkpoint of a node: a root, and the page files that it refers to. @internal */
export interface CheckpointReader extends PageSource {
  /** The last entry of the newest durable checkpoint. */
  readonly newest: LogId | undefined;
  /** Opens the root of the newest checkpoint, which is encoded like a snapshot. */
  openRoot(): Promise<SnapshotFile>;
}

/** Stores a node's checkpoints (rule: checkpoints). @internal */
export interface PageStore extends CheckpointReader {
  /**
   * Whether a start uses the checkpoints. Until `convert`, an older release may open the directory,
   * so they only save memory, and the log and snapshots must be complete without them.
   */
  readonly isConverted: boolean;
  /** The total size of the page files. */
  readonly bytes: number;
  /** The size of the page files that the newest checkpoint has given up, if it is known. */
  readonly unusedBytes?: number | undefined;
  /** The free space on the disk, or `undefined` if it is unknown. */
  freeBytes(): number | undefined;
  /** Starts a new page file. The file is not deleted before the writer's `close`. */
  create(): PageFileWriter;
  /** Durably replaces the root. `files` are the committed page files that it refers to. */
  publish(
    lastIncluded: LogId,
    files: readonly number[],
    root: readonly Uint8Array[],
  ): Promise<void>;
  /** Whether `sweep` would delete a file. */
  hasGarbage(isNeeded: (file: number) => boolean): boolean;
  /** Deletes the page files that neither the root nor the caller needs. */
  sweep(isNeeded: (file: number) => boolean): Promise<void>;
  /** Durably raises the directory's format, after which older releases refuse to open it. */
  convert(): Promise<void>;
}

/** Writes one page file. Calls must not overlap. @internal */
export interface PageFileWriter {
  readonly file: number;
  /** Appends bytes. Rejects with `DISK_FULL` or `STORAGE_IO_ERROR`. */
  write(bytes: Uint8Array): Promise<void>;
  /** Makes the file and its name durable. */
  commit(): Promise<void>;
  /** Ends the writing, and removes the file unless it was committed. */
  close(): Promise<void>;
}

/** The changed pages of a state, which stay in memory until they are flushed. @internal */
export interface ChangedPages {
  /** The memory that changed pages take, including those of a flush in progress. */
  readonly changedBytes: number;
  /** The value of `changedBytes` at which a flush is due. */
  readonly changedBytesMax: number;
  /** Freezes the changed pages, to write them to `file`. Only one flush may run at a time. */
  flush(file: number): PageFlush;
}

/** Turns frozen pages into the bytes of one file, while the state keeps changing. @internal */
export interface PageFlush {
  /** Returns the next bytes, which are valid until the next call, or `undefined` at the end. */
  next(): Uint8Array | undefined;
  /** Call once the file is durable. Returns the files that the frozen state refers to. */
  commit(): readonly number[];
  /** Call if the file cannot be written. The pages still count as changed. */
  abort(): void;
}

/** A state machine's side of checkpoints. @internal */
export interface PagedState extends ChangedPages {
  /** About how many stored bytes the state has stopped using since the last flush. */
  readonly freedBytes: number;
  /** The space that is kept free for deletes, and whether the disk is down to it. */
  readonly disk:
    | {
        readonly reserveBytes: number;
        readonly isFull: boolean;
        /** The free space above the reserve. */
        readonly headroomBytes?: number;
        /** Measures the space that the reserve is a part of. Blocks that only root may use are not. */
        freeBytes?(): number | undefined;
        /** Brings `isFull` and `headroomBytes` up to date. */
        measure?(): void;
      }
    | undefined;
  /** Figures for metrics. The state's files have `fileBytes`, of which `liveBytes` are in use. */
  readonly counts: {
    readonly cachedBytes: number;
    readonly reads: number;
    readonly fileBytes: number;
    readonly liveBytes: number;
  };
  /** Makes the state use page files. Call it before anything is applied or restored. */
  attach(source: PageSource): void;
  readonly damage?: KnownDamage | undefined;
  /** Calls `listener` once, when a read fails the state, which must not be used afterward. */
  onFailure(listener: (error: PageFailure) => void): void;
  /**
   * Like `flush`, between two commands. After the commit, `root` yields the records from which
   * `restore` rebuilds the state.
   */
  checkpoint(file: number): { readonly flush: PageFlush; readonly root: StateSnapshot };
  restore(): StateRestoration;
  /** Whether the state, a view or a restoration may still read a file. */
  needs(file: number): boolean;
  /** Ages the views that are not in use. Call it about twice a second. */
  tick(): void;
  /** Drops some data that the state no longer needs, and returns whether more may be left. */
  reclaim?(): boolean;
  /**
   * Returns steps that mark the live pages of sparse files as changed, or `undefined` if no file is
   * worth it. They change at most about `bytesMax` bytes.
   */
  clean(effort: CleaningEffort, bytesMax: number): CleaningPass | undefined;
  /** Returns steps that read every stored page and check it. A whole pass updates `damage`. */
  scrub(): Iterator<void>;
}

/** The pages and large values that reads have found damaged. @internal */
export interface KnownDamage {
  readonly count: number;
  /** The error of the earliest finding. */
  readonly first: EngineError | undefined;
  /** Whether the state stays in use after a finding. Otherwise it fails. @defaultValue always */
  isTolerated: () => boolean;
  /** Called when `count` has changed, possibly in the middle of a read or a command. */
  onChange: (() => void) | undefined;
  /** Returns a text for `recall`, or `undefined` if there is no damage. */
  encode(): string | undefined;
  /** Adopts the findings of an earlier run whose bytes are still damaged in the same way. */
  recall(encoded: string): void;
}

/** How much garbage cleaning leaves: most under load, and least for an operator. @internal */
export type CleaningEffort = "busy" | "idle" | "thorough";

/** The steps of one pass of cleaning. @internal */
export interface CleaningPass extends Iterator<void> {
  /** The live bytes that it has yet to mark. They must be written before all its files are free. */
  readonly bytesLeft?: () => number;
}

/** A page could not be read, or is damaged. The state has reported it. @internal */
export class PageFailure extends EngineError {}

/** A `PageFailure` that fails only the read that met it. After any other, the node stops. @internal */
export class DamagedPage extends PageFailure {}
