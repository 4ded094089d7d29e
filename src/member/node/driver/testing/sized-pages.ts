import { crc32 } from "node:zlib";
import { EngineError } from "../../../../base/errors.ts";
import type { LogId } from "../../../../base/ids.ts";
import type { PageFileWriter, PageStore } from "../../../../raft/ports/page-store.ts";

/** Page files in memory, on a disk of limited size. Roots take no space, and cannot be read. */
export class SizedPages implements PageStore {
  readonly crc32 = crc32;
  readonly isConverted = true;
  newest: LogId | undefined;
  sizeBytes: number;
  /** The number of files that were begun. */
  created = 0;
  /** The least free space that a new file has left. */
  freeBytesMin = Number.POSITIVE_INFINITY;
  /** A commit waits for this. */
  sync: (() => Promise<void>) | undefined;
  readonly #files = new Map<number, Buffer>();
  #rooted: readonly number[] = [];
  #lastRooted = 0;

  constructor(sizeBytes: number) {
    this.sizeBytes = sizeBytes;
  }

  get bytes(): number {
    return [...this.#files.values()].reduce((sum, { length }) => sum + length, 0);
  }

  get unusedBytes(): number {
    const files = this.#unused((file) => file > this.#lastRooted);
    return files.reduce((sum, file) => sum + this.#files.get(file)!.length, 0);
  }

  freeBytes(): number {
    return Math.max(0, this.sizeBytes - this.bytes);
  }

  create(): PageFileWriter {
    const file = ++this.created;
    const pieces: Buffer[] = [];
    let bytes = 0;
    return {
      file,
      write: async (piece) => {
        bytes += piece.length;
        if (bytes > this.freeBytes()) throw new EngineError("DISK_FULL", "no space");
        pieces.push(Buffer.from(piece));
      },
      commit: async () => {
        if (this.sync !== undefined) await this.sync();
        if (bytes > 0) this.#files.set(file, Buffer.concat(pieces));
        this.freeBytesMin = Math.min(this.freeBytesMin, this.freeBytes());
      },
      close: async () => undefined,
    };
  }

  async publish(lastIncluded: LogId, files: readonly number[]): Promise<void> {
    this.newest = lastIncluded;
    this.#rooted = files;
    this.#lastRooted = this.created;
  }

  read(file: number, offset: number, target: Uint8Array): boolean {
    return this.#files.get(file)?.copy(target, 0, offset, offset + target.length) !== undefined;
  }

  hasGarbage(isNeeded: (file: number) => boolean): boolean {
    return this.#unused(isNeeded).length > 0;
  }

  async sweep(isNeeded: (file: number) => boolean): Promise<void> {
    for (const file of this.#unused(isNeeded)) this.#files.delete(file);
  }

  pathOf(file: number): string {
    return `${file}.pages`;
  }

  async openRoot(): Promise<never> {
    throw new Error("roots are not stored");
  }

  async convert(): Promise<never> {
    throw new Error("the pages are converted already");
  }

  #unused(isNeeded: (file: number) => boolean): number[] {
    return [...this.#files.keys()].filter(
      (file) => !this.#rooted.includes(file) && !isNeeded(file),
    );
  }
}
