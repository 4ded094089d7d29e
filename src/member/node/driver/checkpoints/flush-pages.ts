import { isEngineError } from "../../../../base/errors.ts";
import type {
  ChangedPages,
  PagedState,
  PageFlush,
  PageStore,
} from "../../../../raft/ports/page-store.ts";

/** The bytes that a flush has written, and the files that its state refers to. */
export interface Flushed {
  readonly bytes: number;
  readonly files: readonly number[];
}

/**
 * Writes frozen pages to a new, durable file. `freeze` is called before this function returns. The
 * pages stay in memory if it fails.
 */
export async function flushPages(
  store: PageStore,
  freeze: (file: number) => PageFlush,
  checkWanted?: () => void,
): Promise<Flushed> {
  const writer = store.create();
  try {
    const flush = freeze(writer.file);
    let bytes = 0;
    try {
      for (let piece = flush.next(); piece !== undefined; piece = flush.next()) {
        bytes += piece.length;
        await writer.write(piece);
        checkWanted?.();
      }
      await writer.commit();
    } catch (error) {
      flush.abort();
      throw error;
    }
    return { bytes, files: flush.commit() };
  } finally {
    await writer.close();
  }
}

/** Bounds the memory of a state that is being loaded or replayed, by flushing it without a root. */
export class Spiller {
  readonly #store: PageStore;
  readonly #state: Pick<PagedState, "needs">;
  readonly #isRequired: boolean;
  #hasSpace = true;

  /** Unless `isRequired`, a full disk leaves the pages in memory, so that the node still starts. */
  constructor(store: PageStore, state: Pick<PagedState, "needs">, isRequired: boolean) {
    this.#store = store;
    this.#state = state;
    this.#isRequired = isRequired;
  }

  isDue(pages: ChangedPages): boolean {
    return this.#hasSpace && pages.changedBytes >= pages.changedBytesMax;
  }

  async spill(pages: ChangedPages): Promise<void> {
    try {
      await flushPages(this.#store, (file) => pages.flush(file));
    } catch (error) {
      if (this.#isRequired || !isEngineError(error, "DISK_FULL")) throw error;
      this.#hasSpace = false;
    }
    await this.#store.sweep((file) => this.#state.needs(file));
  }
}
