import { createReadStream } from "node:fs";
import { mkdir, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import { refuseGarbledPath } from "../../../platform/user-files/typed-path.ts";
import { localSystem } from "../../../store/storage/node/local-system.ts";
import { errnoOf, storageError } from "../../../store/storage/storage-errors.ts";
import { BACKUP_NAME_START } from "../format/backup-name.ts";
import { inBlocks } from "../format/in-blocks.ts";
import type { BackupTarget, TargetEntry } from "./backup-target.ts";
import { unfinishedFile, writeNewFile } from "./new-file.ts";

/** The disk of the data directory, which a target may share. */
export interface DataDisk {
  readonly path: string;
  /** Measures the space that backups may still take there. */
  spareBytes(): number;
}

/**
 * Each round trip to the thread pool waits for the application's event loop, and a new host uploads
 * nothing until it has listed the target.
 */
const statsAtOnce = 128;
/** Node.js makes one round trip for this much. */
const writeBytes = 512 * 1024;
/** Room for the headers and tags that the expected size of an object leaves out. */
const slackBytes = 1024;

/** Keeps backups as files in a directory, which the first backup creates. */
export class DirectoryTarget implements BackupTarget {
  readonly #path: string;
  readonly #signal: AbortSignal;
  readonly #dataDisk: DataDisk | undefined;

  constructor(path: string, signal: AbortSignal, dataDisk?: DataDisk) {
    this.#dataDisk = dataDisk;
    this.#path = path;
    this.#signal = signal;
  }

  describe(name: string): string {
    return join(this.#path, name);
  }

  list(after = ""): Promise<TargetEntry[]> {
    return naming("reading", this.#path, async () => {
      const entries: TargetEntry[] = [];
      const all = (await readdir(this.#path).catch(unlessMissing)) ?? [];
      const names = all.filter((name) => name.startsWith(BACKUP_NAME_START) && name > after);
      for (let from = 0; from < names.length; from += statsAtOnce) {
        const batch = names.slice(from, from + statsAtOnce).map(async (name) => {
          const found = await stat(this.describe(name)).catch(unlessMissing);
          return found?.isFile() ? [{ name, bytes: found.size }] : [];
        });
        entries.push(...(await Promise.all(batch)).flat());
      }
      return entries;
    });
  }

  async write(name: string, pieces: AsyncIterable<Uint8Array>, bytes = 0): Promise<void> {
    refuseGarbledPath(this.#path);
    await naming("creating", this.#path, () => mkdir(this.#path, { recursive: true, mode: 0o700 }));
    await this.#checkSpace(bytes);
    // An attempt that failed after its rename has left the same content under this name.
    await this.remove(name);
    const blocks = inLargeWrites(pieces, bytes);
    await writeNewFile(this.describe(name), blocks, async () => this.#signal.throwIfAborted());
  }

  /** If a full backup turns out larger than `bytes`, the node cancels it in time. */
  async #checkSpace(bytes: number): Promise<void> {
    const disk = this.#dataDisk;
    const missingBytes = bytes - (disk?.spareBytes() ?? bytes);
    if (disk === undefined || missingBytes <= 0) return;
    const deviceOf = async (path: string) => (await naming("reading", path, () => stat(path))).dev;
    if ((await deviceOf(this.#path)) !== (await deviceOf(disk.path))) return;
    throw new EngineError(
      "DISK_FULL",
      `${this.#path} is on the disk of the data directory, and the store needs the space that is ` +
        `left; set backupTo to another disk, or free at least ${Math.ceil(missingBytes / 2 ** 20)} MiB`,
    );
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    const path = this.describe(name);
    try {
      yield* createReadStream(path, { signal: this.#signal, highWaterMark: 256 * 1024 });
    } catch (error) {
      this.#signal.throwIfAborted();
      throw failure("reading", path, error);
    }
  }

  remove(name: string): Promise<void> {
    const path = this.describe(name);
    return naming("removing", path, () => localSystem.files.rm(path, { force: true }));
  }

  async removeUnfinished(isOurs: (name: string) => boolean): Promise<void> {
    for (const { name } of await this.list()) {
      const file = unfinishedFile(name)?.file;
      if (file !== undefined && isOurs(file)) await this.remove(name);
    }
  }
}

/** Encryption yields two chunks for every 64 KiB, and each would take a round trip. */
async function* inLargeWrites(pieces: AsyncIterable<Uint8Array>, bytes: number) {
  const expectedBytes = bytes + slackBytes;
  for await (const { block } of inBlocks(pieces, writeBytes, { expectedBytes })) yield block;
}

function unlessMissing(error: unknown): undefined {
  if (errnoOf(error) !== "ENOENT") throw error;
}

async function naming<T>(doing: string, path: string, operation: () => Promise<T>): Promise<T> {
  try {
    return await operation();
  } catch (error) {
    throw failure(doing, path, error);
  }
}

/** The storage's own messages give advice for a data directory. */
function failure(doing: string, path: string, cause: unknown): EngineError {
  const { code } = storageError(doing, path, cause) as EngineError;
  const message = `${doing} ${path} failed: ${errnoOf(cause) ?? cause}`;
  return new EngineError(code, message, { cause, outcome: "rejected" });
}
