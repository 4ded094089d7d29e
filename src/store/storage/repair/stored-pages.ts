import { crc32 } from "node:zlib";
import type { PageSource } from "../../../raft/ports/page-store.ts";
import { type FoundCheckpoint, type PageListing, readRoot } from "../pages/find-checkpoint.ts";
import { writeRoot } from "../pages/finish-checkpoint.ts";
import type { PageContext } from "../pages/page-context.ts";
import { pagesName, parsePageFileName, type RootName, rootName } from "../pages/page-names.ts";
import { PageReader } from "../pages/page-reader.ts";
import { writingPages } from "../pages/page-writer.ts";
import { readRootCopy } from "../pages/root-copy.ts";
import { readSmallFile, replaceSmallFile } from "../small-file.ts";
import { naming } from "../storage-errors.ts";
import { correctBit } from "./correct-bit.ts";
import { collecting } from "./survey-root.ts";

/** Read access to all page files and roots of a directory, whichever checkpoint they belong to. */
export class StoredPages implements PageSource {
  readonly crc32 = crc32;
  /** The sizes of the regular page files, by number. */
  readonly sizes = new Map<number, number>();
  readonly #roots = new Map<number, RootName>();
  /** The original bytes of damaged pages, by file and offset. */
  readonly #patches = new Map<number, Map<number, Uint8Array>>();
  readonly #context: PageContext;
  readonly #reader: PageReader;
  #highestNumber = 0;

  constructor(context: PageContext) {
    this.#context = context;
    this.#reader = new PageReader(context);
  }

  async add({ names, highestNumber }: PageListing): Promise<void> {
    const { directory, fileSystem } = this.#context;
    this.#highestNumber = highestNumber;
    for (const name of names) {
      const [parsed, path] = [parsePageFileName(name), `${directory}/${name}`];
      const status = await naming("reading", path, () => fileSystem.stat(path));
      if (status?.kind !== "file") continue;
      if (parsed.kind === "pages") this.sizes.set(parsed.number, status.bytes);
      if (parsed.kind === "root") this.#roots.set(parsed.number, parsed);
    }
  }

  /** The numbers of the page files and roots, newest first. */
  get numbers(): readonly number[] {
    return [...new Set([...this.sizes.keys(), ...this.#roots.keys()])].sort((a, b) => b - a);
  }

  /** Reads the root that the file with this number is, or ends with. */
  async rootIn(number: number): Promise<FoundCheckpoint | undefined> {
    const name = this.#roots.get(number);
    if (name === undefined) return await readRootCopy(this.#context, number);
    const correct = (bytes: Uint8Array): void => correctRoot(bytes);
    return await collecting([], () => readRoot(this.#context, name, correct));
  }

  pathOf(number: number): string {
    const root = this.#roots.get(number);
    return `${this.#context.directory}/${root ? rootName(root) : pagesName(number)}`;
  }

  /** Returns false if the file is missing or too short. */
  read(file: number, offset: number, target: Uint8Array): boolean {
    if (offset + target.length > (this.sizes.get(file) ?? -1)) return false;
    const patch = this.#patches.get(file)?.get(offset);
    if (patch?.length === target.length) target.set(patch);
    else this.#reader.read(file, offset, target);
    return true;
  }

  get isPatched(): boolean {
    return this.#patches.size > 0;
  }

  /** Replaces a damaged page for all later reads. The file does not change. */
  patch(file: number, offset: number, bytes: Uint8Array): void {
    this.#patches.set(file, (this.#patches.get(file) ?? new Map()).set(offset, bytes));
  }

  /**
   * Writes a new root for a checkpoint whose pages can all be read to `directory`, and patched
   * copies of its damaged files. Resolves to the names of its other files.
   */
  async prepare(root: FoundCheckpoint, directory: string): Promise<readonly string[]> {
    const { fileSystem } = this.#context;
    await naming("creating", directory, () => fileSystem.mkdir(directory));
    const files = new Map([...this.sizes].filter(([file]) => root.files.has(file)));
    for (const [file, patches] of this.#patches) {
      if (!files.has(file)) continue;
      await writingPages(`${directory}/${pagesName(file)}`, async () => {
        const bytes = await readSmallFile(fileSystem, this.pathOf(file), files.get(file)!);
        for (const [offset, patch] of patches) bytes.set(patch, offset);
        await replaceSmallFile(fileSystem, directory, pagesName(file), bytes);
      });
    }
    const number = this.#highestNumber + 1;
    await writeRoot({ ...this.#context, directory }, { ...root, number, files });
    return [...files.keys()].filter((file) => !this.#patches.has(file)).map(pagesName);
  }

  close(): void {
    this.#reader.close();
  }
}

/** Undoes one flipped bit in a root, which may be in its checksum. Not every root has a copy. */
function correctRoot(bytes: Uint8Array): void {
  if (bytes.length < 4) return;
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const [stored, actual] = [view.getUint32(0, true), crc32(bytes.subarray(4))];
  const difference = stored ^ actual;
  if ((difference & (difference - 1)) === 0) view.setUint32(0, actual, true);
  else correctBit(bytes.subarray(4), stored);
}
