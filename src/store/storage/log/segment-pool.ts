import { EngineError } from "../../../base/errors.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import { SEGMENT_OVERHEAD_BYTES } from "../format/log-format.ts";
import {
  isMissing,
  isNoSpace,
  isResourceShortage,
  naming,
  storageError,
} from "../storage-errors.ts";
import type { LogContext } from "./log-context.ts";
import type { HeldSegment } from "./segment.ts";
import { PREPARE_NAME, segmentName } from "./segment-name.ts";
import { segmentBytesFor } from "./segment-sizes.ts";
import { ifExists, type Spare, SpareSegments } from "./spare-segments.ts";
import { zeroFill } from "./zero-fill.ts";

/** Receives events about the supply of segments. */
export interface SegmentPoolListener {
  /** Called with `false` when the disk is full, and with `true` when space is available again. */
  room(available: boolean): void;
  /** Called when the disk fails for a reason other than being full. */
  failed(error: Error): void;
}

/**
 * Keeps the next segment ready, so that switching segments does not wait and a full disk is noticed
 * one segment early (rule: disk-full). The prepared segment is replaced if it is too small for the
 * batch that needs it, or far too large for the log.
 */
export class SegmentPool {
  readonly #context: LogContext;
  #listener: SegmentPoolListener | undefined;
  readonly #spares: SpareSegments;
  readonly #usedBytes: () => number;
  #held: HeldSegment | undefined;
  #isPreparing = false;
  /** Resolves when the latest preparation ends. */
  #preparation: Promise<void> = Promise.resolve();
  /** The smallest size that holds the batch that is waiting for a segment. */
  #neededBytes = 0;
  /** The largest batch for the current segment, and for the one before it. */
  #currentBatchBytes = 0;
  #earlierBatchBytes = 0;
  #filledBytes = 0;
  #taker: { resolve(held: HeldSegment): void; reject(error: Error): void } | undefined;
  /**
   * The segment whose file already has its final name, in case an attempt failed after the rename.
   */
  #named: Pick<HeldSegment, "ordinal" | "bytes"> | undefined;
  #hasSpace = true;
  /** The last attempt ran out of descriptors or memory. Writes wait, as they do for a slow disk. */
  #isShortOfResources = false;
  #draining = false;
  #closed = false;
  #failure: Error | undefined;
  #wake: (() => void) | undefined;
  /** While set, new segments are as small as possible, whatever the size of the log. */
  #isShrinking = false;
  /** Called when an attempt to prepare a segment fails for lack of space or resources. */
  #onSetback: (() => void) | undefined;

  /** `usedBytes` returns the size of all batches in the log. */
  constructor(context: LogContext, spares: readonly Spare[], usedBytes: () => number) {
    this.#context = context;
    this.#spares = new SpareSegments(context, spares);
    this.#usedBytes = usedBytes;
  }

  /** Sets the listener and reports any earlier events to it. Call only once. */
  start(listener: SegmentPoolListener): void {
    this.#listener = listener;
    if (!this.#hasSpace) listener.room(false);
    if (this.#failure !== undefined) listener.failed(this.#failure);
  }

  /** The prepared next segment. */
  get held(): HeldSegment | undefined {
    return this.#held;
  }

  get spareBytes(): number {
    return this.#spares.bytes;
  }

  /** Total size of the files that were zero-filled since the log was opened. */
  get filledBytes(): number {
    return this.#filledBytes;
  }

  /** Records the size of a batch, so that later segments can hold several like it. */
  noteBatch(bytes: number): void {
    if (bytes > this.#currentBatchBytes) this.#currentBatchBytes = bytes;
  }

  /** Adopts a segment that was prepared before the last restart. */
  adopt(held: HeldSegment): void {
    this.#held = held;
  }

  /** Prepares segment `ordinal`. Unlike `prepare`, fails instead of waiting if the disk is full. */
  async provide(ordinal: number): Promise<void> {
    if (this.#held !== undefined) return;
    await naming("preparing a segment in", this.#directory, () => this.#make(ordinal));
  }

  /** Starts preparing segment `ordinal`, unless it is already prepared in a reasonable size. */
  prepare(ordinal: number): void {
    if (this.#isPreparing || this.#closed) return;
    if (this.#isHeldEnough && this.#held!.bytes <= oversizeFactor * this.#newBytes) return;
    this.#startPreparing(ordinal);
  }

  #startPreparing(ordinal: number): void {
    this.#isPreparing = true;
    this.#preparation = this.#prepareUntilDone(ordinal);
  }

  /**
   * Returns the segment requested by `prepare` once it is ready and can hold a batch of
   * `batchBytes`, waiting for disk space if necessary. Rejects with `DISK_FULL` if the pool is
   * draining or closed and cannot wait, or with the pool's error if it has failed.
   */
  take(batchBytes: number): Promise<HeldSegment> {
    this.#neededBytes = batchBytes + SEGMENT_OVERHEAD_BYTES;
    this.#earlierBatchBytes = this.#currentBatchBytes;
    this.#currentBatchBytes = batchBytes;
    if (this.#isHeldEnough && !this.#isPreparing) return Promise.resolve(this.#release());
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#closed || (this.#draining && this.#isStuck))
      return Promise.reject(this.#diskFullError());
    return new Promise((resolve, reject) => {
      this.#taker = { resolve, reject };
      if (this.#held !== undefined) this.prepare(this.#held.ordinal);
    });
  }

  /**
   * Turns a purged segment into a spare, or deletes it. Spares are kept up to `spareBytes` or four
   * segments, whichever is more. Durable when the promise resolves.
   */
  async recycle(segment: HeldSegment, spareBytes: number): Promise<void> {
    const logBytes = Math.max(this.#usedBytes(), spareBytes);
    const segmentBytes = segmentBytesFor(this.#context, logBytes, this.#batchBytes);
    const totalBytes = Math.max(spareBytes, 4 * segmentBytes);
    await this.#spares.add(segment, { totalBytes, segmentBytes });
    this.#wake?.();
  }

  /** Deletes all spares. Must not overlap with `recycle`. */
  async removeSpares(): Promise<void> {
    await this.#spares.clear();
    this.#wake?.();
  }

  /**
   * Replaces the prepared segment by one of the smallest size, and then calls `use`, during which
   * new segments are small too. It never waits for disk space, and keeps the prepared segment if
   * there is no room for another.
   */
  async shrink(use: () => Promise<void>): Promise<void> {
    this.#isShrinking = true;
    try {
      await this.#prepared();
      const held = this.#held;
      const isIdle = !this.#isPreparing && !this.#closed;
      if (isIdle && held !== undefined && held.bytes > this.#newBytes) {
        this.#startPreparing(held.ordinal);
        await this.#prepared();
      }
      await use();
      await this.#prepared();
    } finally {
      this.#isShrinking = false;
    }
  }

  /** Whether `take` would return a segment of the smallest size without waiting. */
  get holdsSmallest(): boolean {
    const { segmentBytesMin } = this.#context;
    return !this.#isPreparing && this.#held !== undefined && this.#held.bytes <= segmentBytesMin;
  }

  /** Resolves when no segment is being prepared, or the preparation has to wait for the disk. */
  async #prepared(): Promise<void> {
    if (!this.#isPreparing || this.#isStuck) return;
    const setback = new Promise<void>((resolve) => {
      this.#onSetback = resolve;
    });
    await Promise.race([this.#preparation, setback]);
  }

  /** Stops callers from waiting for disk space from now on. */
  drain(): void {
    this.#draining = true;
    if (this.#isStuck) this.#rejectTaker();
  }

  get #isStuck(): boolean {
    return !this.#hasSpace || this.#isShortOfResources;
  }

  /** Stops preparing and closes the prepared segment. No files are deleted. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#wake?.();
    await this.#preparation;
    this.#rejectTaker();
    await this.#held?.file.close();
    this.#held = undefined;
  }

  async #prepareUntilDone(ordinal: number): Promise<void> {
    let delayMs = retryMinMs;
    let deletions = 0;
    while (!this.#closed) {
      try {
        await this.#make(ordinal);
        if (this.#isHeldEnough) break;
        // A larger batch arrived after the size was chosen.
        continue;
      } catch (error) {
        // Another program has deleted the new file, which has no entries yet. If it is deleting the
        // whole log, the next attempt reports that.
        if (isMissing(error) && ++deletions <= deletionsMax) {
          this.#named = undefined;
          await this.#pause(retryMinMs);
          continue;
        }
        this.#isShortOfResources = isResourceShortage(error);
        if (!this.#isShortOfResources && !isNoSpace(error)) {
          this.#fail(storageError("preparing a segment in", this.#directory, error));
          return;
        }
      }
      // The attempt was only meant to shrink the prepared segment, which is still there.
      if (this.#isHeldEnough) break;
      if (!this.#isShortOfResources) this.#reportSpace(false);
      if (this.#draining) this.#rejectTaker();
      this.#onSetback?.();
      // Reusing a spare file avoids the need for free space, but only if this segment's file has
      // not been created yet.
      const hasRemedy = !this.#isShortOfResources && this.#named?.ordinal !== ordinal;
      if (!hasRemedy || this.#spares.count === 0) await this.#pause(delayMs);
      delayMs = Math.min(delayMs * 2, retryMaxMs);
    }
    this.#isPreparing = false;
    if (this.#isHeldEnough) this.#deliver();
  }

  #deliver(): void {
    this.#isShortOfResources = false;
    const taker = this.#taker;
    this.#taker = undefined;
    // If the segment is used immediately, only preparing the next one will show whether there is
    // free space.
    if (taker === undefined) this.#reportSpace(true);
    else taker.resolve(this.#release());
  }

  #release(): HeldSegment {
    const held = this.#held!;
    this.#held = undefined;
    this.#neededBytes = 0;
    return held;
  }

  /** Creates or replaces the prepared segment, unless the pool is closed in the meantime. */
  async #make(ordinal: number): Promise<void> {
    const { directory, fileSystem } = this.#context;
    const path = `${directory}/${segmentName(ordinal)}`;
    const bytes =
      this.#named?.ordinal === ordinal ? this.#named.bytes : await this.#createFile(path);
    if (bytes === undefined) return;
    this.#named = { ordinal, bytes };
    // Sync the directory before first use, so that a crash cannot lose a file that holds entries.
    await fileSystem.syncDirectory(directory);
    const file = await fileSystem.open(path, { access: "readWrite", durable: true });
    this.#named = undefined;
    this.#held = { ordinal, path, file, bytes };
  }

  /**
   * Renames a spare to `path`, or else fills a new file. Returns the file's size, or `undefined` if
   * the pool was closed in the meantime.
   */
  async #createFile(path: string): Promise<number | undefined> {
    const { directory, fileSystem, counters } = this.#context;
    const reused = await this.#spares.reuse(this.#neededBytes, (from) => this.#install(from, path));
    if (reused !== undefined) {
      counters.segmentsReused += 1;
      return reused;
    }
    const temporary = `${directory}/${PREPARE_NAME}`;
    const bytes = this.#newBytes;
    const size = { bytes, batchBytes: this.#batchBytes, isBackground: this.#isPreparing };
    try {
      if (!(await zeroFill(fileSystem, temporary, size, () => this.#closed))) return undefined;
      await this.#install(temporary, path);
    } catch (error) {
      // Free the space taken by the partial segment.
      if (isNoSpace(error)) await ifExists(fileSystem.unlink(temporary));
      throw error;
    }
    counters.segmentsMade += 1;
    this.#filledBytes += bytes;
    return bytes;
  }

  /**
   * Renames a file to `path`, over any prepared segment. That segment has no valid batches, so a
   * crash may leave either file. It is closed first, because replacing an open log file counts as
   * the loss of the directory.
   */
  async #install(from: string, path: string): Promise<void> {
    const replaced = this.#held;
    this.#held = undefined;
    await replaced?.file.close();
    await this.#context.fileSystem.rename(from, path);
  }

  #fail(error: Error): void {
    this.#failure = error;
    this.#taker?.reject(error);
    this.#taker = undefined;
    this.#listener?.failed(error);
  }

  #reportSpace(available: boolean): void {
    if (this.#hasSpace === available) return;
    this.#hasSpace = available;
    this.#listener?.room(available);
  }

  /** Waits for `delayMs`, or until a spare arrives or the pool closes. */
  #pause(delayMs: number): Promise<void> {
    if (this.#closed) return Promise.resolve();
    return new Promise((resolve) => {
      const timer: Timer = this.#context.clock.setTimer(delayMs, () => this.#wake?.());
      this.#wake = () => {
        this.#wake = undefined;
        timer.cancel();
        resolve();
      };
    });
  }

  #rejectTaker(): void {
    this.#taker?.reject(this.#diskFullError());
    this.#taker = undefined;
  }

  #diskFullError(): EngineError {
    return new EngineError(
      "DISK_FULL",
      `no space left for another log segment of ${this.#newBytes} bytes in ${this.#directory}`,
    );
  }

  get #batchBytes(): number {
    return Math.max(this.#currentBatchBytes, this.#earlierBatchBytes);
  }

  get #newBytes(): number {
    if (this.#isShrinking) return Math.max(this.#context.segmentBytesMin, this.#neededBytes);
    const logBytes = this.#usedBytes() + this.#spares.bytes;
    // A leader with larger limits may have logged an entry that exceeds `segmentBytes`.
    return Math.max(segmentBytesFor(this.#context, logBytes, this.#batchBytes), this.#neededBytes);
  }

  get #isHeldEnough(): boolean {
    return this.#held !== undefined && this.#held.bytes >= this.#neededBytes;
  }

  get #directory(): string {
    return this.#context.directory;
  }
}

/** A prepared segment that exceeds the size of a new one by more than this factor is replaced. */
const oversizeFactor = 4;
/** How often a segment is prepared again after its file was deleted. Then the log fails. */
const deletionsMax = 3;
const retryMinMs = 100;
const retryMaxMs = 5_000;
