import { invariant } from "../../../base/invariant.ts";
import { pathDamage } from "../directory/file-kinds.ts";
import type { BlockingFile } from "../file-system.ts";
import { isMissing, isResourceShortage, storageError } from "../storage-errors.ts";
import type { PageContext } from "./page-context.ts";
import { pagesName } from "./page-names.ts";

/** With files of 32 MiB, a store of 4 GiB never reopens one. */
export const OPEN_FILES_MAX = 128;

/** Reads page files with blocking calls, and keeps a limited number of them open. */
export class PageReader {
  readonly #context: PageContext;
  /** In the order in which they were opened. */
  readonly #open = new Map<number, BlockingFile>();

  constructor(context: PageContext) {
    this.#context = context;
  }

  pathOf(number: number): string {
    return `${this.#context.directory}/${pagesName(number)}`;
  }

  /** @throws EngineError `STORAGE_IO_ERROR`, or `DATA_CORRUPTION` if the file is missing or short */
  read(number: number, offset: number, target: Uint8Array): void {
    let count: number;
    try {
      count = (this.#open.get(number) ?? this.#openFile(number)).read(target, offset);
    } catch (error) {
      const path = this.pathOf(number);
      throw isMissing(error)
        ? pathDamage(path, "it is missing")
        : storageError("reading", path, error);
    }
    if (count === target.length) return;
    throw pathDamage(this.pathOf(number), `it ends before byte ${offset + target.length}`);
  }

  /**
   * Opens a file before it is read, if the limit allows that. A read cannot wait, so it would stop
   * the node if the process were out of descriptors by then (rule: pages-stay-open).
   */
  openAhead(number: number): void {
    if (this.#open.size >= OPEN_FILES_MAX || this.#open.has(number)) return;
    const file = this.#context.fileSystem.openBlocking?.(this.pathOf(number));
    if (file !== undefined) this.#open.set(number, file);
  }

  /** Closes a file. Windows cannot delete one that is open. */
  forget(number: number): void {
    const file = this.#open.get(number);
    this.#open.delete(number);
    file?.close();
  }

  close(): void {
    for (const number of this.#open.keys()) this.forget(number);
  }

  #openFile(number: number): BlockingFile {
    const { fileSystem } = this.#context;
    invariant(fileSystem.openBlocking !== undefined, "this file system cannot read pages");
    const [oldest] = this.#open.keys();
    if (this.#open.size >= OPEN_FILES_MAX) this.forget(oldest!);
    let file: BlockingFile;
    try {
      file = fileSystem.openBlocking(this.pathOf(number));
    } catch (error) {
      if (!isResourceShortage(error) || this.#open.size === 0) throw error;
      // Giving up a descriptor of our own is better than stopping the node.
      this.forget(this.#open.keys().next().value!);
      return this.#openFile(number);
    }
    this.#open.set(number, file);
    return file;
  }
}
