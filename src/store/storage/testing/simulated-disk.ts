import type { Random } from "../../../base/ports/random.ts";
import type { FileSystem } from "../file-system.ts";
import { type DiskOperation, diskError } from "./disk-operation.ts";
import { SimulatedDirectory } from "./simulated-directory.ts";
import { SimulatedFile } from "./simulated-file.ts";
import { SimulatedFileSystem } from "./simulated-file-system.ts";

export interface SimulatedDiskOptions {
  /** A seeded generator that decides what survives a crash. */
  readonly random: Random;
  /**
   * Controls disk latency. Must call `run` asynchronously when the operation should complete.
   * @defaultValue the next microtask
   */
  readonly schedule?: (operation: DiskOperation, run: () => void) => void;
  /** @defaultValue unlimited */
  readonly capacityBytes?: number;
}

/** File contents by path. */
export type DiskContents = ReadonlyMap<string, Uint8Array>;

interface Fault {
  readonly matches: (operation: DiskOperation) => boolean;
  readonly errno: string;
  times: number;
}

/**
 * An in-memory disk that fails like a real one. Unsynced sectors and names can vanish, writes tear,
 * space runs out, bytes flip, and a sync can fail and then falsely succeed.
 *
 * `fileSystem` serves one process at a time. After `kill` or `powerLoss`, operations on the old
 * instance never complete, and the property returns a new instance.
 */
export class SimulatedDisk {
  readonly #random: Random;
  readonly #schedule: (operation: DiskOperation, run: () => void) => void;
  readonly #directories = new Map<string, SimulatedDirectory>();
  #faults: Fault[] = [];
  #locks = new Set<string>();
  #fileSystem: SimulatedFileSystem;
  /** Maximum total size of all files. */
  capacityBytes: number;
  /** If set, every modifying operation fails with this error. */
  writeProtection: "EROFS" | "EACCES" | undefined;

  constructor(options: SimulatedDiskOptions) {
    this.#random = options.random;
    this.#schedule = options.schedule ?? ((_, run) => queueMicrotask(run));
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
    this.#fileSystem = new SimulatedFileSystem(this);
  }

  get fileSystem(): FileSystem {
    return this.#fileSystem;
  }

  /** Makes the next `times` matching operations fail with `errno`. */
  fail(
    matches: (operation: DiskOperation) => boolean,
    errno: string,
    times: number = Number.POSITIVE_INFINITY,
  ): void {
    this.#faults.push({ matches, errno, times });
  }

  /** Clears all injected faults. */
  heal(): void {
    this.#faults = [];
  }

  /** Simulates `kill -9`: names and cached bytes survive, and in-flight writes tear. */
  kill(): void {
    this.#endProcess();
    for (const file of this.#files()) file.kill(this.#random);
  }

  /** Simulates a power loss: unsynced data is lost, fully or partly. */
  powerLoss(): void {
    this.#endProcess();
    for (const file of this.#files()) file.powerLoss(this.#random);
    for (const directory of this.#directories.values()) directory.powerLoss(this.#random);
  }

  /** Returns a file's current content. */
  contentOf(path: string): Uint8Array {
    return this.fileAt(path).content();
  }

  /** Durably replaces a file's content, bypassing the file system API. */
  replace(path: string, content: Uint8Array): void {
    this.fileAt(path).replace(content);
  }

  /** Returns a copy of all files as currently visible, like copying a live volume. */
  contents(): DiskContents {
    return new Map(this.paths().map((path) => [path, this.contentOf(path)]));
  }

  /**
   * Durably replaces all files with a copy. No process may be running. A copy of the whole `volume`
   * keeps the origins of the files, and a copy of the `files` does not.
   */
  restore(contents: DiskContents, level: "volume" | "files" = "volume"): void {
    this.#directories.clear();
    for (const [path, content] of contents) {
      const parent = path.slice(0, path.lastIndexOf("/"));
      for (let at = parent; at !== ""; at = at.slice(0, at.lastIndexOf("/"))) {
        if (!this.#directories.has(at)) this.#directories.set(at, new SimulatedDirectory());
      }
      const file = new SimulatedFile();
      file.replace(content);
      file.isCopy = level === "files";
      const directory = this.#directories.get(parent)!;
      directory.set(path.slice(parent.length + 1), file);
      directory.sync();
    }
  }

  /** Inverts the bits of `mask` in one byte, durably. */
  flip(path: string, offset: number, mask = 0xff): void {
    const content = this.contentOf(path);
    content[offset]! ^= mask;
    this.replace(path, content);
  }

  /** Durably removes a file, bypassing the file system API. */
  remove(path: string): void {
    const { directory, name } = this.split(path);
    directory.remove(name);
    directory.sync();
  }

  /** Paths of all files. */
  paths(): readonly string[] {
    const paths: string[] = [];
    for (const [path, directory] of this.#directories) {
      for (const name of directory.names()) paths.push(`${path}/${name}`);
    }
    return paths.sort();
  }

  /** Schedules an operation on behalf of a process's file system. */
  perform<T>(caller: FileSystem, operation: DiskOperation, run: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#schedule(operation, () => {
        // The calling process has crashed.
        if (caller !== this.#fileSystem) return;
        try {
          resolve(run());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  /** Throws the fault injected for this operation, if any. */
  checkFaults(operation: DiskOperation): void {
    const fault = this.#faults.find((other) => other.times > 0 && other.matches(operation));
    if (fault === undefined) return;
    fault.times--;
    throw diskError(fault.errno, operation.path);
  }

  checkWritable(path: string): void {
    if (this.writeProtection !== undefined) throw diskError(this.writeProtection, path);
  }

  get usedBytes(): number {
    let bytes = 0;
    for (const directory of this.#directories.values()) bytes += directory.bytes;
    return bytes;
  }

  get locks(): Set<string> {
    return this.#locks;
  }

  get directories(): Map<string, SimulatedDirectory> {
    return this.#directories;
  }

  fileAt(path: string): SimulatedFile {
    const { directory, name } = this.split(path);
    const file = directory.get(name);
    if (file === undefined) throw diskError("ENOENT", path);
    return file;
  }

  split(path: string): { readonly directory: SimulatedDirectory; readonly name: string } {
    const slash = path.lastIndexOf("/");
    const directory = this.#directories.get(path.slice(0, slash));
    if (directory === undefined) throw diskError("ENOENT", path);
    return { directory, name: path.slice(slash + 1) };
  }

  #endProcess(): void {
    this.#fileSystem = new SimulatedFileSystem(this);
    this.#locks = new Set();
  }

  #files(): Set<SimulatedFile> {
    const files = new Set<SimulatedFile>();
    for (const directory of this.#directories.values()) {
      for (const file of directory.files()) files.add(file);
    }
    return files;
  }
}
