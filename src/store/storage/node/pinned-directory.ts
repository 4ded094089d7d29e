import { closeSync } from "node:fs";
import { sep } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import type { KernelLock } from "../../../platform/platform.ts";
import { thisPlatform } from "../../../platform/this-platform.ts";
import { descriptors, files } from "../../../platform/threads/files.ts";
import { LOCK_NAME } from "../directory/data-directory.ts";
import { IDENTITY_NAME } from "../directory/identity-file.ts";
import { isMissing } from "../storage-errors.ts";
import { type DataOwner, giveTo, ownerBesidesRoot } from "./data-owner.ts";
import { FileLink, type LinkBreak } from "./file-link.ts";
import { type LocalSystem, localSystem, type PinnedPaths } from "./local-system.ts";

/** Identifies a directory pinned by this process, in a form that can be sent to another thread. */
export interface DirectoryRef {
  readonly realPath: string;
  readonly id: string;
}

/**
 * A data directory identified by its inode instead of its path. Callers keep using paths under
 * `path`, which users recognize in messages, and this class maps them.
 *
 * On Linux, paths go through the open descriptor (`/proc/self/fd/N/log`), so no operation can reach
 * a directory that has replaced this one. Node.js has no `openat`, so on other systems each
 * operation first checks that the real path still leads here.
 */
export class PinnedDirectory implements PinnedPaths, DirectoryRef {
  /** The absolute path that the user gave. */
  readonly path: string;
  readonly realPath: string;
  readonly id: string;
  /** Files and sockets, bound to this directory. */
  readonly system: LocalSystem;
  #fd: number | undefined;
  readonly #link: FileLink;
  readonly #owner: DataOwner | undefined;
  /** Operations in flight. They keep the descriptor open, so that its number is not reused. */
  #operations = 0;
  #isClosed = false;

  private constructor(path: string, realPath: string, fd: number | undefined) {
    this.path = path;
    this.realPath = realPath;
    this.#fd = fd;
    this.#link = new FileLink(fd, realPath);
    this.id = this.#link.id;
    this.#owner = ownerBesidesRoot(`${realPath}/${IDENTITY_NAME}`, realPath);
    this.system = { ...localSystem, files: this.#files(), pinned: this };
  }

  /**
   * Pins the directory at `path`. If `expected` is given, pins that directory regardless of where
   * `path` now leads. Rejects with the system error, or with `DATA_DIR_LOST` if the expected
   * directory was moved or deleted.
   */
  static async open(path: string, expected?: DirectoryRef): Promise<PinnedDirectory> {
    const lost = () => lostError(`the data directory ${path}`, { kind: "moved", to: undefined });
    let fd: number | undefined;
    try {
      const realPath = expected?.realPath ?? (await files.realpath(path));
      fd = thisPlatform().pinsByDescriptor ? await descriptors.open(realPath, "r") : undefined;
      const directory = new PinnedDirectory(path, realPath, fd);
      if (expected !== undefined && directory.id !== expected.id) throw lost();
      return directory;
    } catch (error) {
      if (fd !== undefined) closeSync(fd);
      throw expected !== undefined && isMissing(error) ? lost() : error;
    }
  }

  /** Throws `DATA_DIR_LOST` if the directory has been deleted or moved. */
  assertInPlace(): void {
    const broken = this.#isClosed ? undefined : this.#link.check();
    if (broken !== undefined) throw lostError(`the data directory ${this.path}`, broken);
  }

  /** Throws `DATA_DIR_LOST` if the open file at `path`, or the whole directory, is gone. */
  assertLinked(link: FileLink, path: string): void {
    const broken = link.checkQuickly();
    if (broken === undefined) return;
    this.assertInPlace();
    throw lostError(path, broken);
  }

  /** Starts tracking a file that was opened at `path`. */
  linkOf(fd: number | undefined, path: string): FileLink {
    return new FileLink(fd, this.realPath + path.slice(this.path.length));
  }

  /** Maps a path to one for system calls. Paths outside the directory are returned unchanged. */
  resolve(path: string): string {
    if (!this.#contains(path)) return path;
    if (this.#isClosed) throw new EngineError("CLOSED", `${this.path} is closed`);
    const { descriptorPath } = this.#link;
    if (descriptorPath === undefined) this.assertInPlace();
    return (descriptorPath ?? this.realPath) + path.slice(this.path.length);
  }

  /** Runs an asynchronous operation on the resolved path. */
  async use<T>(path: string, operation: (resolved: string) => Promise<T>): Promise<T> {
    const resolved = this.resolve(path);
    this.#operations += 1;
    try {
      return await operation(resolved);
    } finally {
      this.#operations -= 1;
      this.#closeIfUnused();
    }
  }

  /** Tries to take the directory's kernel lock. */
  async lock(): Promise<KernelLock | "held"> {
    return await thisPlatform().lock({
      lockDirectory: this.resolve(`${this.path}/${LOCK_NAME}`),
      directory: { id: this.id, use: (operation) => this.use(this.path, operation) },
    });
  }

  adopt(path: string): void {
    if (this.#owner !== undefined) giveTo(this.#owner, this.resolve(path));
  }

  /** Unpins the directory. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#closeIfUnused();
  }

  #closeIfUnused(): void {
    if (!this.#isClosed || this.#operations > 0 || this.#fd === undefined) return;
    closeSync(this.#fd);
    this.#fd = undefined;
  }

  #contains(path: string): boolean {
    const next = path[this.path.length];
    return path.startsWith(this.path) && (next === undefined || next === "/" || next === sep);
  }

  #files(): LocalSystem["files"] {
    const fs = localSystem.files;
    const bound = <Call extends (path: string, ...rest: never[]) => Promise<unknown>>(call: Call) =>
      ((path, ...rest) => this.use(path, (resolved) => call(resolved, ...rest))) as Call;
    return {
      chmod: bound(fs.chmod),
      lstat: bound(fs.lstat),
      mkdtemp: fs.mkdtemp,
      open: bound(fs.open),
      openSmall: bound(fs.openSmall!),
      readdir: bound(fs.readdir),
      readFile: bound(fs.readFile),
      rmdir: bound(fs.rmdir),
      rename: (from, to) =>
        this.use(String(from), (resolved) => fs.rename(resolved, this.resolve(String(to)))),
      rm: async (path, options) => {
        // If the directory was lost, the files now at its path are not ours to remove.
        const isByPath = this.#link.descriptorPath === undefined && this.#contains(String(path));
        if (isByPath && !this.#isClosed && this.#link.check() !== undefined) return;
        await bound(fs.rm)(path, options);
      },
      writeFile: async (path, data, options) => {
        await bound(fs.writeFile)(path, data, options);
        this.adopt(String(path));
      },
    };
  }
}

/** Returns a `DATA_DIR_LOST` error. `what` names a file or the data directory. */
export function lostError(what: string, broken: LinkBreak): EngineError {
  const [happened, advice] =
    broken.kind === "deleted"
      ? ["deleted or replaced", "restore a backup, or start again with an empty directory"]
      : broken.to === undefined
        ? ["moved, deleted or replaced", "start again on the directory that holds your data"]
        : [`moved to ${broken.to}`, "move it back, or start again with the new path"];
  const message = `${what} was ${happened} while in use, so the engine has stopped: ${advice}`;
  return new EngineError("DATA_DIR_LOST", message);
}
