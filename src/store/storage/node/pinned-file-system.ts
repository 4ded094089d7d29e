import { constants, existsSync } from "node:fs";
import { dirname } from "node:path";
import { thisPlatform } from "../../../platform/this-platform.ts";
import { files } from "../../../platform/threads/files.ts";
import { LOG_NAME } from "../directory/data-directory.ts";
import { IDENTITY_NAME } from "../directory/identity-file.ts";
import type { FileHandle, FileSystem, OpenFileOptions } from "../file-system.ts";
import { errnoOf, isMissing } from "../storage-errors.ts";
import { bestEffort } from "./at-exit.ts";
import type { FileLink } from "./file-link.ts";
import { type NodeFileHandle, nodeFileSystem, openNodeFile } from "./node-file-system.ts";
import type { PinnedDirectory } from "./pinned-directory.ts";
import { replaceFileSync } from "./replace-file.ts";

/**
 * The `.gitignore` content. It lists our own file names instead of `*`, in case the directory also
 * holds the user's files.
 */
const content = `# Written by d-engine. These files hold every key and value.
/.gitignore*
/.pending-join*
/.starts*
/damaged-*/
/exchange.json*
/identity.json*
/lock/
/log/
/pages/
/prepared/
/snapshots/
`;

/** The storage's file operations, bound to a pinned directory. */
export class PinnedFileSystem implements Omit<FileSystem, "lock"> {
  readonly #directory: PinnedDirectory;
  readonly #onLost: (error: Error) => void;
  /** One existence check per log file that is open for writing. */
  readonly #logFiles = new Set<() => void>();

  constructor(directory: PinnedDirectory, onLost: (error: Error) => void) {
    this.#directory = directory;
    this.#onLost = onLost;
  }

  /** Throws `DATA_DIR_LOST` if an open log file has been deleted, moved or replaced. */
  assertLogLinked(): void {
    for (const assertLinked of this.#logFiles) assertLinked();
  }

  async open(path: string, options: OpenFileOptions): Promise<FileHandle> {
    if (options.access === "create") return await this.#create(path, options);
    const isLog = options.access === "readWrite" && dirname(path).endsWith(LOG_NAME);
    let file = await this.#open(path, options);
    if (!isLog) return file;
    if (file.hasOtherNames) {
      await file.close();
      await this.#unshare(path);
      file = await this.#open(path, options);
    }
    this.#guard(file, this.#directory.linkOf(file.fd, path), path);
    return file;
  }

  async rename(from: string, to: string): Promise<void> {
    const directory = this.#directory;
    await this.#use(from, (resolved) => nodeFileSystem.rename(resolved, directory.resolve(to)));
    // Write the companion files together with the identity file, so that a file watcher restarts
    // the program only once.
    if (to === `${directory.path}/${IDENTITY_NAME}`) this.addCompanionFiles();
  }

  /** Adds the files that other programs look for in a directory that holds a store. */
  addCompanionFiles(): void {
    ensureGitIgnore(this.#directory);
  }

  unlink(path: string): Promise<void> {
    return this.#use(path, nodeFileSystem.unlink);
  }

  readdir(path: string): Promise<readonly string[]> {
    return this.#use(path, nodeFileSystem.readdir);
  }

  /** Creates a subdirectory. Never creates the data directory itself. */
  async mkdir(path: string): Promise<void> {
    if (path.length <= this.#directory.path.length) return this.#directory.assertInPlace();
    const isNew = (await this.stat(path)) === undefined;
    if (isNew) await this.mkdir(dirname(path));
    await this.#use(path, nodeFileSystem.mkdir);
    if (isNew) this.#directory.adopt(path);
  }

  rmdir(path: string): Promise<void> {
    return this.#use(path, nodeFileSystem.rmdir);
  }

  stat(path: string): ReturnType<FileSystem["stat"]> {
    return this.#use(path, nodeFileSystem.stat);
  }

  syncDirectory(path: string): Promise<void> {
    return this.#use(path, nodeFileSystem.syncDirectory);
  }

  #open(path: string, options: OpenFileOptions): Promise<NodeFileHandle> {
    return this.#use(path, (resolved) => openNodeFile(resolved, options));
  }

  async #create(path: string, options: OpenFileOptions): Promise<FileHandle> {
    const file = await this.#open(path, options).catch(async (error: unknown) => {
      // Root may have been killed after creating this file but before changing its owner.
      if (errnoOf(error) !== "EACCES" || (await this.stat(path)) === undefined) throw error;
      await this.unlink(path);
      return await this.#open(path, options);
    });
    this.#directory.adopt(path);
    return file;
  }

  /**
   * Breaks a hard link. Otherwise, in-place log writes to a `cp -al` copy would change the
   * original.
   */
  async #unshare(path: string): Promise<void> {
    const copy = `${path}.tmp`;
    const directory = this.#directory;
    await this.#use(path, (from) =>
      thisPlatform().whenFree(() =>
        files.copyFile(from, directory.resolve(copy), constants.COPYFILE_FICLONE),
      ),
    );
    directory.adopt(copy);
    const file = await this.#open(copy, { access: "readWrite", durable: false });
    await file.sync().finally(() => file.close());
    await this.rename(copy, path);
    await this.syncDirectory(dirname(path));
  }

  #guard(file: NodeFileHandle, link: FileLink, path: string): void {
    const assertLinked = (): void => {
      try {
        this.#directory.assertLinked(link, path);
      } catch (error) {
        this.#onLost(error as Error);
        throw error;
      }
    };
    this.#logFiles.add(assertLinked);
    file.guard({ assertLinked, onClose: () => this.#logFiles.delete(assertLinked) });
  }

  /** Reports the deletion of the directory instead of the ENOENT that it causes. */
  async #use<T>(path: string, operation: (resolved: string) => Promise<T>): Promise<T> {
    try {
      return await this.#directory.use(path, operation);
    } catch (error) {
      if (isMissing(error)) {
        this.#directory.assertInPlace();
        this.assertLogLinked();
      }
      throw error;
    }
  }
}

/** Keeps the data out of Git. An existing `.gitignore` is left alone. */
function ensureGitIgnore(directory: PinnedDirectory): void {
  const path = `${directory.path}/.gitignore`;
  bestEffort(() => {
    if (!existsSync(directory.resolve(path))) replaceFileSync(path, content, directory, 0o644);
  });
}
