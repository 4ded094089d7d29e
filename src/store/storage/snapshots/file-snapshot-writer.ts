import type { LogId } from "../../../base/ids.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type { SnapshotWriter } from "../../../raft/ports/snapshot-store.ts";
import type { FileHandle } from "../file-system.ts";
import { SerialQueue } from "../serial-queue.ts";
import type { Sha256 } from "../sha256.ts";
import { isNoSpace, naming } from "../storage-errors.ts";
import { writeMark } from "./partial-mark.ts";
import { removeFile, type SnapshotCatalog } from "./snapshot-catalog.ts";
import { PIECE_BYTES, type SnapshotContext } from "./snapshot-context.ts";
import {
  beyondLabel,
  snapshotDiskFull,
  transferCorruption,
  writerEnded,
} from "./snapshot-errors.ts";

/** The file that a snapshot writer writes to. */
export interface WriterTarget {
  readonly path: string;
  readonly file: FileHandle;
  readonly lastIncluded: LogId;
  /** The length and hash of the content already written. */
  readonly bytes: number;
  readonly hash: Sha256;
  /**
   * Set only for a received snapshot: its expected label (position, size and checksum) and the file
   * that records progress.
   */
  readonly received:
    | { readonly label: SnapshotLabel; readonly markPath: string; readonly mark: FileHandle }
    | undefined;
  /** Called once, when writing ends. `isKept` is true if the file is kept for a later `receive`. */
  readonly onEnd: (isKept: boolean) => void;
}

/**
 * Writes one snapshot file. The first failure is final. Operations are serialized, because closing
 * the store can end a writer in the middle of one.
 */
export class FileSnapshotWriter implements SnapshotWriter {
  readonly #context: SnapshotContext;
  readonly #catalog: SnapshotCatalog;
  readonly #target: WriterTarget;
  #bytes: number;
  #syncedBytes: number;
  /** The background sync in progress. For a received snapshot, it also records progress. */
  #syncing: Promise<void> | undefined;
  #hasEnded = false;
  readonly #tasks = new SerialQueue();

  constructor(context: SnapshotContext, catalog: SnapshotCatalog, target: WriterTarget) {
    this.#context = context;
    this.#catalog = catalog;
    this.#target = target;
    this.#bytes = target.bytes;
    this.#syncedBytes = target.bytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  write(bytes: Uint8Array): Promise<void> {
    return this.#tasks.take(async () => {
      if (this.#hasEnded) throw writerEnded();
      const label = this.#target.received?.label;
      const total = this.#bytes + bytes.length;
      if (label !== undefined && total > label.bytes) throw beyondLabel(total, label.bytes);
      await this.#orDiscard(() => this.#writePieces(bytes));
    });
  }

  commit(): Promise<SnapshotLabel> {
    return this.#tasks.take(async () => {
      if (this.#hasEnded) throw writerEnded();
      return this.#orDiscard(async () => {
        await this.#syncing;
        const { path, file, lastIncluded } = this.#target;
        const checksum = this.#target.hash.digest();
        this.#checkReceived(checksum);
        await this.#sync();
        await file.close();
        const label = { lastIncluded, checksum, bytes: this.#bytes };
        const published = await this.#catalog.publish(path, label);
        this.#end(false);
        await this.#removeMark();
        return published;
      });
    });
  }

  abort(): Promise<void> {
    return this.#tasks.take(async () => {
      if (!this.#hasEnded) await this.#discard();
    });
  }

  suspend(): Promise<void> {
    return this.#tasks.take(async () => {
      if (this.#hasEnded) return;
      const { received } = this.#target;
      if (received === undefined) {
        await this.#discard();
        return;
      }
      await this.#orDiscard(async () => {
        await this.#syncing;
        await this.#noteProgress();
        await this.#target.file.close();
        await received.mark.close();
        this.#end(true);
      });
    });
  }

  async #writePieces(bytes: Uint8Array): Promise<void> {
    const { file, hash } = this.#target;
    for (let from = 0; from < bytes.length; from += PIECE_BYTES) {
      const to = Math.min(from + PIECE_BYTES, bytes.length);
      await this.#catalog.withSpace(() => file.write(bytes, from, to, this.#bytes));
      hash.update(bytes.subarray(from, to));
      this.#bytes += to - from;
      if (this.#bytes - this.#syncedBytes >= this.#context.syncBytes)
        await this.#syncInBackground();
    }
  }

  /**
   * Syncing a large file only at the end would stall the log on the same disk. Syncs run in the
   * background, so that a slow disk does not leave the network idle. Only one runs at a time, which
   * limits unsynced data to twice `syncBytes`. A failure is reported at the next sync or when
   * writing ends.
   */
  async #syncInBackground(): Promise<void> {
    await this.#syncing;
    this.#syncing = this.#noteProgress();
    this.#syncing.catch(() => undefined);
  }

  #checkReceived(checksum: Uint8Array): void {
    const label = this.#target.received?.label;
    if (label === undefined) return;
    if (this.#bytes !== label.bytes) {
      const what = `it has ${this.#bytes} bytes, expected ${label.bytes}`;
      throw transferCorruption(this.#target.path, what);
    }
    if (Buffer.compare(checksum, label.checksum) === 0) return;
    throw transferCorruption(
      this.#target.path,
      "its SHA-256 does not match the announced checksum",
    );
  }

  /** Syncs the content so far. For a received snapshot, also makes the progress durable. */
  async #noteProgress(): Promise<void> {
    const { received, hash } = this.#target;
    this.#syncedBytes = this.#bytes;
    if (received === undefined) {
      await this.#sync();
      return;
    }
    const mark = { bytes: this.#bytes, checksum: hash.digest() };
    await this.#sync();
    await writeMark(received.mark, mark);
  }

  /** Never retry a sync: after a failure, the page cache treats the lost bytes as written. */
  async #sync(): Promise<void> {
    try {
      await this.#target.file.sync();
    } catch (error) {
      throw isNoSpace(error) ? snapshotDiskFull(this.#context.directory, error) : error;
    }
  }

  /** Runs one step of the write, and deletes the file if it fails. */
  async #orDiscard<T>(task: () => Promise<T>): Promise<T> {
    try {
      return await naming("writing", this.#target.path, task);
    } catch (error) {
      // Report the original failure. Any leftovers are removed at the next startup.
      if (!this.#hasEnded) await this.#discard().catch(() => undefined);
      throw error;
    }
  }

  async #discard(): Promise<void> {
    this.#end(false);
    // Ignore a sync failure, because the file is being deleted anyway.
    await this.#syncing?.catch(() => undefined);
    await this.#target.file.close();
    await removeFile(this.#context, this.#target.path);
    await this.#removeMark();
  }

  async #removeMark(): Promise<void> {
    const { received } = this.#target;
    if (received === undefined) return;
    await received.mark.close();
    await removeFile(this.#context, received.markPath);
  }

  #end(isKept: boolean): void {
    this.#hasEnded = true;
    this.#target.onEnd(isKept);
  }
}
