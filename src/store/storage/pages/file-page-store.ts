import { crc32 } from "node:zlib";
import { errnoOf } from "../../../base/errno.ts";
import { EngineError } from "../../../base/errors.ts";
import type { LogId } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { PageFileWriter, PageStore } from "../../../raft/ports/page-store.ts";
import type { SnapshotFile } from "../../../raft/ports/snapshot-store.ts";
import { findWrongKinds } from "../directory/file-kinds.ts";
import { replaceSmallFile } from "../small-file.ts";
import { isMissing, naming } from "../storage-errors.ts";
import {
  checkPageFile,
  type FoundCheckpoint,
  listPageFiles,
  type PageListing,
  readRoot,
} from "./find-checkpoint.ts";
import type { PageContext } from "./page-context.ts";
import { pagesName, type RootName, rootName } from "./page-names.ts";
import { PageReader } from "./page-reader.ts";
import { PageWriter, rewritePages, writingPages } from "./page-writer.ts";
import { encodeRootCopy, FOOTER_BYTES } from "./root-copy.ts";
import { asSnapshot, encodeRoot, rootBytes } from "./root-file.ts";

export interface PageStoreSetup {
  readonly context: PageContext;
  /** Raises the format of the data directory. `undefined` if it has format 2 already. */
  readonly raiseFormat: (() => Promise<void>) | undefined;
}

/** Stores checkpoints in a directory. See `page-names.ts` for the files and for crashes. */
export class FilePageStore implements PageStore {
  readonly crc32 = crc32;
  /** The files that the directory had when it was opened. */
  readonly listing: PageListing;
  readonly #context: PageContext;
  readonly #reader: PageReader;
  #raiseFormat: (() => Promise<void>) | undefined;
  #hasDirectory: boolean;
  #lastNumber: number;
  #root: RootName | undefined;
  /** The content of the root that was found, until it has been loaded. */
  #content: Uint8Array | undefined;
  /** The sizes of the committed page files. */
  readonly #files: Map<number, number>;
  /** The files of the durable root, and of later ones that may have become durable. */
  #rooted: Set<number>;
  readonly #writing = new Set<number>();
  /** The names of files that nothing refers to. */
  readonly #leftovers: Set<string>;
  /** Roots whose writing failed. They may be durable, so they stay until a later one is. */
  #doubtful: string[] = [];
  /** The newest committed file, unless it has a copy of a root or a root lists it. */
  #fresh: number | undefined;
  /** A copy of a root that `#files` counts already, but that may not be durable. */
  #unwritten: { file: number; offset: number; bytes: Uint8Array } | undefined;
  #samples = 0;
  #isClosed = false;

  constructor(setup: PageStoreSetup, listing: PageListing, found: FoundCheckpoint | undefined) {
    this.listing = listing;
    this.#context = setup.context;
    this.#reader = new PageReader(setup.context);
    this.#raiseFormat = setup.raiseFormat;
    this.#hasDirectory = listing.exists;
    this.#lastNumber = listing.highestNumber;
    this.#root = found && { number: found.number, lastIncluded: found.lastIncluded };
    this.#content = found?.content;
    this.#files = new Map(found?.files);
    this.#rooted = new Set(this.#files.keys());
    this.#leftovers = new Set(listing.names);
    for (const number of this.#rooted) this.#leftovers.delete(pagesName(number));
    if (found !== undefined) this.#leftovers.delete(rootName(found));
  }

  get newest(): LogId | undefined {
    return this.#root?.lastIncluded;
  }

  /**
   * Returns paths whose existence is worth checking: the root, the oldest page file, which a cleanup
   * job would delete first, and each of the others in turn.
   */
  samplePaths(): string[] {
    const files = [...this.#rooted];
    const next = files[this.#samples++ % files.length];
    const sample = next === undefined ? [] : [files.reduce((a, b) => Math.min(a, b)), next];
    return [this.#rootPath, ...new Set(sample.map((file) => this.pathOf(file)))];
  }

  get #rootPath(): string {
    invariant(this.#root !== undefined, "there is no checkpoint");
    return `${this.#context.directory}/${rootName(this.#root)}`;
  }

  get isConverted(): boolean {
    return this.#raiseFormat === undefined;
  }

  get bytes(): number {
    let sum = 0;
    for (const bytes of this.#files.values()) sum += bytes;
    return sum;
  }

  get unusedBytes(): number {
    let sum = 0;
    for (const [file, bytes] of this.#files) {
      if (file < (this.#root?.number ?? 0) && !this.#rooted.has(file)) sum += bytes;
    }
    return sum;
  }

  freeBytes(): number | undefined {
    return this.#context.fileSystem.freeBytes?.(this.#context.directory);
  }

  pathOf(file: number): string {
    return this.#reader.pathOf(file);
  }

  read(file: number, offset: number, target: Uint8Array): boolean {
    if (this.#isClosed) throw new EngineError("CLOSED", "the engine is closed");
    if (!this.#files.has(file)) return false;
    this.#reader.read(file, offset, target);
    return true;
  }

  async openRoot(): Promise<SnapshotFile> {
    const root = this.#root;
    invariant(root !== undefined, "there is no checkpoint to open");
    const content = this.#content ?? (await readRoot(this.#context, root)).content;
    this.#content = undefined;
    await this.#openFiles();
    return asSnapshot(this.#rootPath, root.lastIncluded, content);
  }

  create(): PageFileWriter {
    const file = this.#nextNumber();
    this.#writing.add(file);
    return new PageWriter(this.#context, file, {
      prepare: () => this.#makeDirectory(),
      committed: (bytes) => {
        if (!this.#isClosed) this.#reader.openAhead(file);
        this.#files.set(file, bytes);
        this.#fresh = file;
      },
      closed: async (isCommitted) => {
        this.#writing.delete(file);
        if (!isCommitted) await this.#remove(pagesName(file));
      },
    });
  }

  async publish(
    lastIncluded: LogId,
    files: readonly number[],
    content: readonly Uint8Array[],
  ): Promise<void> {
    const { directory, fileSystem } = this.#context;
    const sizes = new Map<number, number>();
    for (const file of files) {
      const bytes = this.#files.get(file);
      invariant(bytes !== undefined, () => `a checkpoint needs page file ${file}, which is gone`);
      sizes.set(file, bytes);
      this.#rooted.add(file);
    }
    const bytes = await this.#writeCopy(lastIncluded, sizes, content);
    const root = { number: this.#nextNumber(), lastIncluded };
    const name = rootName(root);
    try {
      await writingPages(`${directory}/${name}`, () => {
        return replaceSmallFile(fileSystem, directory, name, bytes);
      });
    } catch (error) {
      this.#doubtful.push(name);
      this.#leftovers.add(`${name}.tmp`);
      throw error;
    }
    for (const old of this.#doubtful) this.#leftovers.add(old);
    if (this.#root !== undefined) this.#leftovers.add(rootName(this.#root));
    this.#doubtful = [];
    this.#root = root;
    this.#content = undefined;
    this.#rooted = new Set(sizes.keys());
  }

  /**
   * Appends a copy of a root to the checkpoint's new page file, or creates a file for it if no page
   * has changed. Adds the copy to `sizes`, and resolves to the root.
   */
  async #writeCopy(
    lastIncluded: LogId,
    sizes: Map<number, number>,
    content: readonly Uint8Array[],
  ): Promise<Uint8Array> {
    // After a failed append, only repeating it gives the file a known size.
    if (sizes.has(this.#unwritten?.file ?? 0)) await this.#appendCopy();
    const writer = sizes.has(this.#fresh ?? 0) ? undefined : this.create();
    const file = writer?.file ?? this.#fresh!;
    const offset = sizes.get(file) ?? 0;
    sizes.set(file, offset + rootBytes(sizes.size + (writer ? 1 : 0), content) + FOOTER_BYTES);
    const root = encodeRoot(sizes, content);
    const bytes = encodeRootCopy(root, lastIncluded);
    try {
      if (writer === undefined) {
        this.#files.set(file, offset + bytes.length);
        this.#unwritten = { file, offset, bytes };
        await this.#appendCopy();
      } else {
        await writer.write(bytes);
        await writer.commit();
        this.#rooted.add(file);
      }
    } finally {
      this.#fresh = undefined;
      await writer?.close();
    }
    return root;
  }

  async #appendCopy(): Promise<void> {
    const { file, offset, bytes } = this.#unwritten!;
    await rewritePages(this.#context, file, offset, bytes);
    this.#unwritten = undefined;
  }

  hasGarbage(isNeeded: (file: number) => boolean): boolean {
    return this.#leftovers.size > 0 || this.#unused(isNeeded).length > 0;
  }

  async sweep(isNeeded: (file: number) => boolean): Promise<void> {
    for (const file of this.#unused(isNeeded)) {
      this.#files.delete(file);
      this.#reader.forget(file);
      this.#leftovers.add(pagesName(file));
    }
    await this.#openFiles();
    for (const name of [...this.#leftovers]) await this.#remove(name);
  }

  async convert(): Promise<void> {
    const { directory, fileSystem } = this.#context;
    // A root from an earlier, interrupted conversion may be older than the log's start by now.
    for (const name of [...this.#leftovers]) await this.#remove(name);
    if (this.#hasDirectory)
      await naming("syncing", directory, () => fileSystem.syncDirectory(directory));
    await this.#raiseFormat?.();
    this.#raiseFormat = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#reader.close();
  }

  #openFiles(): Promise<void> {
    return naming("opening the files in", this.#context.directory, async () => {
      for (const file of this.#files.keys()) await this.#openFile(file);
    });
  }

  async #openFile(file: number): Promise<void> {
    const open = (): void => {
      if (!this.#isClosed && this.#files.has(file)) this.#reader.openAhead(file);
    };
    try {
      open();
    } catch (error) {
      if (errnoOf(error) !== "EBUSY") throw error;
      // Only an asynchronous open can wait for a virus scanner. Its handle then keeps scanners out.
      const options = { access: "read", durable: false } as const;
      const handle = await this.#context.fileSystem.open(this.#reader.pathOf(file), options);
      try {
        open();
      } finally {
        await handle.close();
      }
    }
  }

  #unused(isNeeded: (file: number) => boolean): readonly number[] {
    return [...this.#files.keys()].filter(
      (file) => !this.#rooted.has(file) && !this.#writing.has(file) && !isNeeded(file),
    );
  }

  #nextNumber(): number {
    invariant(this.#lastNumber < 2 ** 32 - 1, "the numbers of page files are used up");
    return ++this.#lastNumber;
  }

  async #makeDirectory(): Promise<void> {
    if (!this.#hasDirectory) await this.#context.fileSystem.mkdir(this.#context.directory);
    this.#hasDirectory = true;
  }

  /** If this fails, the next sweep tries again. */
  async #remove(name: string): Promise<void> {
    const path = `${this.#context.directory}/${name}`;
    this.#leftovers.add(name);
    await naming("removing", path, async () => {
      try {
        await this.#context.fileSystem.unlink(path);
      } catch (error) {
        if (!isMissing(error)) throw error;
      }
    });
    this.#leftovers.delete(name);
  }
}

/**
 * Opens the checkpoint in `context.directory`, and deletes nothing. Before a conversion, an older
 * release may have written since any checkpoint, so all files there count as leftovers.
 *
 * @throws FileDamage if the root is damaged, or a file that it lists is missing or has another size
 */
export async function openPageStore(
  setup: PageStoreSetup,
  onNotice: (notice: string) => void,
): Promise<FilePageStore> {
  const { context } = setup;
  const listing = await listPageFiles(context, onNotice);
  const { directory, fileSystem } = context;
  // A leftover that is not a regular file would make every sweep fail.
  const [misplaced] = await findWrongKinds(fileSystem, directory, listing.names, "file");
  if (misplaced !== undefined) throw misplaced;
  if (listing.root === undefined || setup.raiseFormat !== undefined) {
    return new FilePageStore(setup, listing, undefined);
  }
  // The writer may have been killed before it synced the directory, and purges will rely on the root.
  await naming("syncing", directory, () => fileSystem.syncDirectory(directory));
  const found = await readRoot(context, listing.root);
  const checks = [...found.files].map(([number, bytes]) => checkPageFile(context, number, bytes));
  for (const check of await Promise.allSettled(checks)) {
    if (check.status === "rejected") throw check.reason;
  }
  return new FilePageStore(setup, listing, found);
}
