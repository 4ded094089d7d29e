import { EngineError } from "../../../base/errors.ts";
import type { PageFileWriter } from "../../../raft/ports/page-store.ts";
import type { FileHandle } from "../file-system.ts";
import { isNoSpace, storageError } from "../storage-errors.ts";
import type { PageContext } from "./page-context.ts";
import { pagesName } from "./page-names.ts";

export interface PageWriterEvents {
  /** Called before the file is created. */
  prepare(): Promise<void>;
  /** If this throws, the commit fails. */
  committed(bytes: number): void;
  /** Called once, when the writer is closed. */
  closed(isCommitted: boolean): Promise<void>;
}

/** Writes one page file under its final name. Until a root lists it, a start ignores it. */
export class PageWriter implements PageFileWriter {
  readonly file: number;
  readonly #context: PageContext;
  readonly #events: PageWriterEvents;
  readonly #path: string;
  #handle: FileHandle | undefined;
  #bytes = 0;
  #syncedBytes = 0;
  #syncing: Promise<void> | undefined;
  #isCommitted = false;

  constructor(context: PageContext, file: number, events: PageWriterEvents) {
    this.file = file;
    this.#context = context;
    this.#events = events;
    this.#path = `${context.directory}/${pagesName(file)}`;
  }

  write(bytes: Uint8Array): Promise<void> {
    return writingPages(this.#path, async () => {
      const handle = this.#handle ?? (await this.#create());
      await handle.write(bytes, 0, bytes.length, this.#bytes);
      this.#bytes += bytes.length;
      if (this.#bytes - this.#syncedBytes < this.#context.syncBytes) return;
      // One large sync at the end would stall the log on the same disk.
      await this.#syncing;
      this.#syncedBytes = this.#bytes;
      this.#syncing = handle.sync();
      // The next sync or the commit reports a failure.
      this.#syncing.catch(() => undefined);
    });
  }

  commit(): Promise<void> {
    const { fileSystem, directory } = this.#context;
    return writingPages(this.#path, async () => {
      if (this.#handle === undefined) return;
      await this.#syncing;
      await this.#handle.sync();
      await fileSystem.syncDirectory(directory);
      this.#events.committed(this.#bytes);
      this.#isCommitted = true;
    });
  }

  async close(): Promise<void> {
    try {
      await Promise.allSettled([this.#syncing]);
      await writingPages(this.#path, async () => this.#handle?.close());
    } finally {
      await this.#events.closed(this.#isCommitted);
    }
  }

  async #create(): Promise<FileHandle> {
    await this.#events.prepare();
    const options = { access: "create", durable: false } as const;
    this.#handle = await this.#context.fileSystem.open(this.#path, options);
    return this.#handle;
  }
}

/** Writes to a committed page file that no root lists yet, and syncs it. */
export function rewritePages(
  { directory, fileSystem }: PageContext,
  file: number,
  offset: number,
  bytes: Uint8Array,
): Promise<void> {
  const path = `${directory}/${pagesName(file)}`;
  return writingPages(path, async () => {
    const handle = await fileSystem.open(path, { access: "readWrite", durable: false });
    try {
      if (bytes.length > 0) await handle.write(bytes, 0, bytes.length, offset);
      await handle.sync();
    } finally {
      await handle.close();
    }
  });
}

/** Runs a write, and reports a full disk as `DISK_FULL`, because the stored data is safe. */
export async function writingPages(path: string, write: () => Promise<void>): Promise<void> {
  try {
    await write();
  } catch (cause) {
    if (!isNoSpace(cause)) throw storageError("writing", path, cause);
    const message = `there is no space for the checkpoint file ${path}: free some disk space`;
    throw new EngineError("DISK_FULL", message, { cause });
  }
}
