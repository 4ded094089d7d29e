import { EngineError, type Timer } from "@d-engine/core";
import { errnoOf, isNoSpace, isResourceShortage, naming, storageError } from "../storage-errors.js";
import type { LogContext } from "./log-context.js";
import type { HeldSegment } from "./segment.js";
import { PREPARE_NAME, segmentName, spareName } from "./segment-name.js";
import { zeroFill } from "./zero-fill.js";

/** Receives events about the supply of segments. */
export interface SegmentPoolListener {
  /** Called with `false` when the disk is full, and with `true` when space is available again. */
  room(available: boolean): void;
  /** Called when the disk fails for a reason other than being full. */
  failed(error: Error): void;
}

/**
 * Keeps the next segment ready, so that switching segments does not wait and a full disk is noticed
 * one segment early (rule: disk-full). A limited number of purged segments are kept as spares to
 * avoid zero-filling, and the rest are deleted.
 */
export class SegmentPool {
  readonly #context: LogContext;
  #listener: SegmentPoolListener | undefined;
  /** Ordinals of purged files, oldest first. Their contents are arbitrary. */
  #spares: number[];
  #held: HeldSegment | undefined;
  #preparing: Promise<void> | undefined;
  #taker: { resolve(held: HeldSegment): void; reject(error: Error): void } | undefined;
  /**
   * The segment whose file already has its final name, in case an attempt failed after the rename.
   */
  #named: number | undefined;
  #hasSpace = true;
  /** The last attempt ran out of descriptors or memory. Writes wait, as they do for a slow disk. */
  #isShortOfResources = false;
  #draining = false;
  #closed = false;
  #failure: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(context: LogContext, spares: readonly number[]) {
    this.#context = context;
    this.#spares = [...spares];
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

  /** Adopts a segment that was prepared before the last restart. */
  adopt(held: HeldSegment): void {
    this.#held = held;
  }

  /** Prepares segment `ordinal`. Unlike `prepare`, fails instead of waiting if the disk is full. */
  async provide(ordinal: number): Promise<void> {
    if (this.#held !== undefined) return;
    this.#held = await naming("preparing a segment in", this.#directory, () => this.#make(ordinal));
  }

  /** Starts preparing segment `ordinal`, unless it is already prepared. */
  prepare(ordinal: number): void {
    if (this.#held !== undefined || this.#preparing !== undefined || this.#closed) return;
    this.#preparing = this.#prepareUntilDone(ordinal).finally(() => {
      this.#preparing = undefined;
    });
  }

  /**
   * Returns the segment requested by `prepare` once it is ready, waiting for disk space if
   * necessary. Rejects with `DISK_FULL` if the pool is draining or closed and cannot wait, or with
   * the pool's error if it has failed.
   */
  take(): Promise<HeldSegment> {
    const held = this.#held;
    if (held !== undefined) {
      this.#held = undefined;
      return Promise.resolve(held);
    }
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#closed || (this.#draining && this.#isStuck))
      return Promise.reject(this.#diskFullError());
    return new Promise((resolve, reject) => {
      this.#taker = { resolve, reject };
    });
  }

  /** Turns a purged segment into a spare, or deletes it. Durable when the promise resolves. */
  async recycle(segment: HeldSegment): Promise<void> {
    const { directory, fileSystem, spareSegmentsMax, segmentBytes } = this.#context;
    const keep = this.#spares.length < spareSegmentsMax && segment.bytes === segmentBytes;
    await naming("purging", segment.path, async () => {
      await segment.file.close();
      const spare = `${directory}/${spareName(segment.ordinal)}`;
      // The file is already gone if an earlier attempt failed at the sync.
      await ifExists(
        keep ? fileSystem.rename(segment.path, spare) : fileSystem.unlink(segment.path),
      );
      await fileSystem.syncDirectory(directory);
    });
    if (keep) this.#spares.push(segment.ordinal);
    this.#wake?.();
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
    await this.#preparing;
    this.#rejectTaker();
    await this.#held?.file.close();
    this.#held = undefined;
  }

  async #prepareUntilDone(ordinal: number): Promise<void> {
    let delayMs = retryMinMs;
    while (!this.#closed) {
      try {
        const held = await this.#make(ordinal);
        if (held !== undefined) this.#deliver(held);
        return;
      } catch (error) {
        this.#isShortOfResources = isResourceShortage(error);
        if (!this.#isShortOfResources && !isNoSpace(error)) {
          this.#fail(storageError("preparing a segment in", this.#directory, error));
          return;
        }
      }
      if (!this.#isShortOfResources) this.#reportSpace(false);
      if (this.#draining) this.#rejectTaker();
      // Reusing a spare file avoids the need for free space, but only if this segment's file has
      // not been created yet.
      const hasRemedy = !this.#isShortOfResources && this.#named !== ordinal;
      if (!hasRemedy || this.#spares.length === 0) await this.#pause(delayMs);
      delayMs = Math.min(delayMs * 2, retryMaxMs);
    }
  }

  #deliver(held: HeldSegment): void {
    this.#isShortOfResources = false;
    const taker = this.#taker;
    this.#taker = undefined;
    if (taker !== undefined) {
      // This segment is used immediately, so only preparing the next one will show whether there is
      // free space.
      taker.resolve(held);
      return;
    }
    this.#held = held;
    this.#reportSpace(true);
  }

  /** Returns `undefined` if the pool was closed in the meantime. */
  async #make(ordinal: number): Promise<HeldSegment | undefined> {
    const { directory, fileSystem, segmentBytes } = this.#context;
    const path = `${directory}/${segmentName(ordinal)}`;
    if (this.#named !== ordinal && !(await this.#createFile(path))) return undefined;
    this.#named = ordinal;
    // Sync the directory before first use, so that a crash cannot lose a file that holds entries.
    await fileSystem.syncDirectory(directory);
    const file = await fileSystem.open(path, { access: "readWrite", durable: true });
    return { ordinal, path, file, bytes: segmentBytes };
  }

  /** Renames a spare to `path`, or else fills a new file. False if the pool was closed meanwhile. */
  async #createFile(path: string): Promise<boolean> {
    const { directory, fileSystem, counters } = this.#context;
    for (let spare = this.#spares[0]; spare !== undefined; spare = this.#spares[0]) {
      // Spares hold no data, so it is harmless if a cleanup job has deleted them.
      const isReused = await ifExists(fileSystem.rename(`${directory}/${spareName(spare)}`, path));
      this.#spares.shift();
      if (!isReused) continue;
      counters.segmentsReused += 1;
      return true;
    }
    const isFilled = await this.#fill(`${directory}/${PREPARE_NAME}`, path);
    if (isFilled) counters.segmentsMade += 1;
    return isFilled;
  }

  /** Creates a zero-filled file at `path`. Leaves nothing behind if the disk is full. */
  async #fill(temporary: string, path: string): Promise<boolean> {
    const { fileSystem, segmentBytes } = this.#context;
    try {
      const done = await zeroFill(fileSystem, temporary, segmentBytes, () => this.#closed);
      if (!done) return false;
      await fileSystem.rename(temporary, path);
      return true;
    } catch (error) {
      // Free the space taken by the partial segment.
      if (isNoSpace(error)) await ifExists(fileSystem.unlink(temporary));
      throw error;
    }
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
      `no space left for another log segment of ${this.#context.segmentBytes} bytes in ${this.#directory}`,
    );
  }

  get #directory(): string {
    return this.#context.directory;
  }
}

/** Waits for an operation on a file, and returns false if there was no such file. */
async function ifExists(operation: Promise<void>): Promise<boolean> {
  try {
    await operation;
    return true;
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return false;
    throw error;
  }
}

const retryMinMs = 100;
const retryMaxMs = 5_000;
