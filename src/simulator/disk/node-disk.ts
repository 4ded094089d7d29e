import type { OpenedStorage, OpenStorageOptions } from "../../raft/ports/storage-engine.ts";
import { FileStorage } from "../../store/storage/file-storage.ts";
import { batchOffsets, entryBefore } from "../../store/storage/testing/batch-offsets.ts";
import type { DiskOperation } from "../../store/storage/testing/disk-operation.ts";
import { type DiskContents, SimulatedDisk } from "../../store/storage/testing/simulated-disk.ts";
import type { Prng } from "../prng.ts";
import type { Process } from "../world/process.ts";
import type { ProcessClock } from "../world/process-clock.ts";
import { isPagePath, PageFiles } from "./page-files.ts";

export interface NodeDiskProfile {
  /** Median duration of a sync, in milliseconds. */
  readonly syncMs: number;
  /** The log segment size. Small segments roll over often. */
  readonly segmentBytes: number;
  /** The size from which segments grow to `segmentBytes`. @defaultValue 1572864 */
  readonly segmentBytesMin?: number;
  /** The number of snapshots to retain. @defaultValue 2 */
  readonly snapshotsKept?: number;
}

/** Whether single files were copied, or the whole volume block by block. */
export type CopyLevel = "files" | "volume";

/** The production log store on one node's simulated disk, which outlives its processes. */
export class NodeDisk {
  /** A multiplier for all durations, set by faults. */
  slowness = 1;
  readonly pages: PageFiles;
  /** Each sees the operations that are about to complete, until it returns true for a crash. */
  readonly ambushes = new Set<(operation: DiskOperation) => boolean>();
  readonly #profile: NodeDiskProfile;
  readonly #segmentBytesAt: (incarnation: number) => number;
  readonly #random: Prng;
  readonly #disk: SimulatedDisk;
  #process: Process | undefined;

  /** `segmentBytesAt` returns the segment size for one start of the node. */
  constructor(
    profile: NodeDiskProfile,
    random: Prng,
    segmentBytesAt: (incarnation: number) => number = () => profile.segmentBytes,
  ) {
    this.#segmentBytesAt = segmentBytesAt;
    this.#profile = profile;
    this.#random = random;
    this.#disk = new SimulatedDisk({
      random: random.split("medium"),
      schedule: (operation, run) =>
        this.#process?.schedule(this.#durationMs(operation), () => this.#complete(operation, run)),
    });
    this.pages = new PageFiles(this.#disk);
  }

  /** Opens the data directory for one process. Rejects as `FileStorage.open` does. */
  async open(
    process: Process,
    clock: ProcessClock,
    options: OpenStorageOptions,
  ): Promise<OpenedStorage> {
    this.#process = process;
    const { snapshotsKept, segmentBytesMin } = this.#profile;
    const storage = new FileStorage({
      directory: "/data",
      fileSystem: this.#disk.fileSystem,
      clock,
      randomBytes: (count) => Uint8Array.from({ length: count }, () => this.#random.uint32()),
      segmentBytes: this.#segmentBytesAt(process.incarnation),
      snapshotSyncBytes: 256,
      ...(segmentBytesMin === undefined ? {} : { segmentBytesMin }),
      ...(snapshotsKept === undefined ? {} : { snapshotsKept }),
    });
    return await storage.open(options);
  }

  /** Simulates a process exit. The operating system keeps unsynced writes. */
  processEnded(): void {
    this.#process = undefined;
    this.#disk.kill();
  }

  /** Simulates a power loss. Unsynced writes are lost, fully or partly. */
  powerLost(): void {
    this.#process = undefined;
    this.#disk.powerLoss();
  }

  /** Makes the next write or sync fail with EIO, or else the next read of a page file. */
  failNext(operation?: "pageRead"): void {
    if (operation === "pageRead") return this.pages.failNextRead();
    this.#disk.fail(({ kind }) => kind === "write" || kind === "sync", "EIO", 1);
  }

  /**
   * Flips a bit in durable log data that is followed by valid data, so startup must detect it.
   * `head` targets the newest segment's first batch. Returns the location, or `undefined` if
   * nothing is sealed.
   */
  flipSealedBit(
    part: "any" | "head" = "any",
  ): { readonly path: string; readonly offset: number } | undefined {
    const segments = this.#segments();
    const covered = this.#coveredIndex();
    // Skip segments that a snapshot covers, because startup does not read them.
    const read = segments.filter((_, at) => {
      const next = segments[at + 1];
      return next === undefined || entryBefore(this.#disk.contentOf(next.path)) > covered;
    });
    const sealed = read.filter(({ offsets }) => offsets.length > 1);
    if (sealed.length === 0) return undefined;
    const { path, offsets } = part === "head" ? sealed.at(-1)! : this.#random.pick(sealed);
    const end = part === "head" ? offsets[1]! : offsets.at(-1)!;
    const offset = this.#random.between(0, end - 1);
    this.#disk.flip(path, offset, 1 << this.#random.between(0, 7));
    return { path, offset };
  }

  /** See `PageFiles.flipBit`. */
  flipPageBit(file: "pages" | "root"): ReturnType<PageFiles["flipBit"]> {
    return this.pages.flipBit(file, this.#random);
  }

  /** Returns a copy of the volume, without the bits that were flipped in its pages. */
  copy(): DiskContents {
    const copy = this.#disk.contents();
    this.pages.mendCopy(copy);
    return copy;
  }

  /** Replaces the volume with a copy. No process may be running. */
  restore(copy: DiskContents, level?: CopyLevel): void {
    this.#disk.restore(copy, level);
  }

  /** The number of files, except for page files and roots. */
  get fileCount(): number {
    return this.#disk.paths().filter((path) => !isPagePath(path)).length;
  }

  /** The batch offsets in the newest nonempty segment, for scripts. */
  get newestBatches(): readonly number[] {
    return this.#segments().at(-1)?.offsets ?? [];
  }

  /** The nonempty segments with their batch offsets, oldest first. */
  #segments(): readonly { readonly path: string; readonly offsets: readonly number[] }[] {
    return this.#disk
      .paths()
      .filter((path) => path.startsWith("/data/log/") && path.endsWith(".log"))
      .map((path) => {
        const ordinal = Number(path.slice("/data/log/".length, -".log".length));
        return { path, offsets: batchOffsets(this.#disk.contentOf(path), ordinal) };
      })
      .filter(({ offsets }) => offsets.length > 0);
  }

  /** The last index of the newest snapshot or checkpoint, or 0 without one. */
  #coveredIndex(): number {
    const indexes = this.#disk.paths().map((path) => /-\d+-(\d+)\.(pb|root)$/.exec(path)?.[1]);
    return Math.max(0, ...indexes.map((index) => Number(index ?? 0)));
  }

  /** Leaves only `bytes` of free space. */
  limitRoom(bytes: number): void {
    this.#disk.capacityBytes = this.#disk.usedBytes + bytes;
  }

  /** Clears all disk faults. */
  heal(): void {
    this.slowness = 1;
    this.#disk.capacityBytes = Number.POSITIVE_INFINITY;
    this.#disk.heal();
    this.ambushes.clear();
  }

  #complete(operation: DiskOperation, run: () => void): void {
    for (const ambush of this.ambushes) {
      if (ambush(operation)) return void this.ambushes.delete(ambush);
    }
    run();
  }

  #durationMs({ kind }: DiskOperation): number {
    const { syncMs } = this.#profile;
    const waitsForMedium = kind === "write" || kind === "sync" || kind === "syncDirectory";
    const medianMs = waitsForMedium ? syncMs : syncMs / 20;
    return medianMs * this.slowness * this.#random.logUniform(0.5, 3);
  }
}
