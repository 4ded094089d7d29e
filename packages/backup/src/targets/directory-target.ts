import { createReadStream } from "node:fs";
import { mkdir, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { EngineError } from "@d-engine/core";
import { localSystem } from "@d-engine/storage";
import { errnoOf, refuseGarbledPath, storageError } from "@d-engine/storage/internal";
import { BACKUP_NAME_START } from "../format/backup-name.js";
import type { BackupTarget, TargetEntry } from "./backup-target.js";
import { unfinishedFile, writeNewFile } from "./new-file.js";

/** Keeps backups as files in a directory, which the first backup creates. */
export class DirectoryTarget implements BackupTarget {
  readonly #path: string;
  readonly #signal: AbortSignal;

  constructor(path: string, signal: AbortSignal) {
    this.#path = path;
    this.#signal = signal;
  }

  describe(name: string): string {
    return join(this.#path, name);
  }

  list(after = ""): Promise<TargetEntry[]> {
    return naming("reading", this.#path, async () => {
      const entries: TargetEntry[] = [];
      for (const name of (await readdir(this.#path).catch(unlessMissing)) ?? []) {
        if (!name.startsWith(BACKUP_NAME_START) || name <= after) continue;
        const found = await stat(this.describe(name)).catch(unlessMissing);
        if (found?.isFile()) entries.push({ name, bytes: found.size });
      }
      return entries;
    });
  }

  async write(name: string, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    refuseGarbledPath(this.#path);
    await naming("creating", this.#path, () => mkdir(this.#path, { recursive: true, mode: 0o700 }));
    // An attempt that failed after its rename has left the same content under this name.
    await this.remove(name);
    await writeNewFile(this.describe(name), pieces, async () => this.#signal.throwIfAborted());
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    const path = this.describe(name);
    try {
      yield* createReadStream(path, { signal: this.#signal });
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

/** The storage's own messages give advice for a data directory, and say that the node stops. */
function failure(doing: string, path: string, cause: unknown): EngineError {
  const { code } = storageError(doing, path, cause) as EngineError;
  const message = `${doing} ${path} failed: ${errnoOf(cause) ?? cause}`;
  return new EngineError(code, message, { cause, outcome: "rejected" });
}
