import { removeTree } from "../directory/remove-tree.ts";
import { naming } from "../storage-errors.ts";
import { FilePageStore } from "./file-page-store.ts";
import type { PageContext } from "./page-context.ts";

/** The directory for scratch pages inside a data directory. */
export const SCRATCH_NAME = ".scratch";

/** Numbers scratch files above those of any checkpoint, so that one state can refer to both. */
export const SCRATCH_FILES_FROM = 2 ** 32 - 2 ** 24;

/** Page files for a tool that loads a store. Their directory is created with the first one. */
export class ScratchPages {
  readonly store: FilePageStore;
  readonly #context: PageContext;

  private constructor(context: PageContext) {
    this.#context = context;
    const highestNumber = SCRATCH_FILES_FROM - 1;
    const listing = { exists: false, root: undefined, names: [], pageFiles: [], highestNumber };
    this.store = new FilePageStore({ context, raiseFormat: undefined }, listing, undefined);
  }

  /** Removes what a killed process has left in the directory, which no other may be using. */
  static async open(context: PageContext): Promise<ScratchPages> {
    const scratch = new ScratchPages(context);
    await scratch.#remove();
    return scratch;
  }

  /** Removes the directory. */
  close(): Promise<void> {
    this.store.close();
    return this.#remove();
  }

  #remove(): Promise<void> {
    const { directory, fileSystem } = this.#context;
    return naming("removing", directory, () => removeTree(fileSystem, directory));
  }
}
