import type { LogId } from "../../base/ids.ts";
import type { PageFileWriter, PageStore } from "../../raft/ports/page-store.ts";
import type { SnapshotFile } from "../../raft/ports/snapshot-store.ts";
import type { PageFiles } from "../disk/page-files.ts";

export interface PagesWatch {
  readonly files: PageFiles;
  /** Whether a checker is reading, rather than the node. */
  isAside(): boolean;
  /** Called when a checkpoint is durable, and a start would use it. */
  durable(lastIncluded: LogId): void;
  converted(): void;
  /** Called when something reads a file that has been deleted. */
  missed(path: string): void;
}

/** Wraps a page store to report its checkpoints, and to keep injected faults from the checkers. */
export class ObservedPages implements PageStore {
  readonly crc32: PageStore["crc32"];
  readonly #store: PageStore;
  readonly #watch: PagesWatch;
  #published: LogId | undefined;

  constructor(store: PageStore, watch: PagesWatch) {
    this.crc32 = store.crc32;
    this.#store = store;
    this.#watch = watch;
    this.#published = store.newest;
  }

  /** The checkpoint that a start would find after a power loss. */
  get durable(): LogId | undefined {
    return this.isConverted ? this.#published : undefined;
  }

  /** The page files of the newest root. One may hold only the root's copy (seed 112479177017003). */
  get rooted(): readonly number[] {
    const { files } = this.#watch;
    const root = this.newest && files.newestRoot;
    return root === undefined ? [] : [...files.listedBy(root).keys()];
  }

  get isConverting(): boolean {
    return !this.isConverted;
  }

  get newest(): LogId | undefined {
    return this.#store.newest;
  }

  get isConverted(): boolean {
    return this.#store.isConverted;
  }

  get bytes(): number {
    return this.#store.bytes;
  }

  get unusedBytes(): number | undefined {
    return this.#store.unusedBytes;
  }

  freeBytes(): number | undefined {
    return this.#store.freeBytes();
  }

  pathOf(file: number): string {
    return this.#store.pathOf(file);
  }

  read(file: number, offset: number, target: Uint8Array): boolean {
    const watch = this.#watch;
    const exists = watch.isAside()
      ? watch.files.readIntact(this.pathOf(file), offset, target)
      : this.#store.read(file, offset, target);
    if (!exists) watch.missed(this.pathOf(file));
    return exists;
  }

  openRoot(): Promise<SnapshotFile> {
    return this.#store.openRoot();
  }

  create(): PageFileWriter {
    return this.#store.create();
  }

  async publish(
    lastIncluded: LogId,
    files: readonly number[],
    root: readonly Uint8Array[],
  ): Promise<void> {
    await this.#store.publish(lastIncluded, files, root);
    this.#published = lastIncluded;
    if (this.isConverted) this.#watch.durable(lastIncluded);
  }

  hasGarbage(isNeeded: (file: number) => boolean): boolean {
    return this.#store.hasGarbage(isNeeded);
  }

  sweep(isNeeded: (file: number) => boolean): Promise<void> {
    return this.#store.sweep(isNeeded);
  }

  async convert(): Promise<void> {
    await this.#store.convert();
    this.#watch.converted();
    if (this.#published !== undefined) this.#watch.durable(this.#published);
  }
}
