import { randomBytes } from "node:crypto";
import * as path from "node:path";
import type { Clock } from "../../../base/ports/clock.ts";
import type { OpenedStorage, OpenStorageOptions } from "../../../raft/ports/storage-engine.ts";
import { fillDirectory, fillIfEmpty } from "../directory/fill-directory.ts";
import { FileStorage } from "../file-storage.ts";
import type { FileSystem } from "../file-system.ts";
import { ScratchPages } from "../pages/scratch-pages.ts";
import { DirectoryRepair } from "../repair/directory-repair.ts";
import { SYNC_BYTES } from "../snapshots/snapshot-context.ts";
import type { FileStorageOptions, FileStorageTuning } from "../storage-options.ts";
import { nodeClock } from "./node-clock.ts";
import { nodeFileSystem } from "./node-file-system.ts";
import { OwnedDirectory } from "./owned-directory.ts";

/** Options for `nodeFileStorage` and `openFileStorage`. */
export interface NodeFileStorageOptions extends FileStorageTuning {
  /** @defaultValue the real clock */
  readonly clock?: Clock;
  /** @defaultValue the real file system, pinned to the directory while it is open */
  readonly fileSystem?: FileSystem;
}

/**
 * Creates a `FileStorage` on the real file system, without I/O. `directory` may be relative. Pass
 * the result to `EmbeddedEngine.startCustom`, which opens and closes it.
 */
export function nodeFileStorage(
  directory: string,
  options: NodeFileStorageOptions = {},
): FileStorage {
  return new FileStorage(storageOptions(directory, options));
}

/** Opens a possibly damaged data directory for repair. Rejects like `DirectoryRepair.open`. */
export function openDirectoryRepair(
  directory: string,
  options: NodeFileStorageOptions = {},
): Promise<DirectoryRepair> {
  // An engine that starts during the repair waits for it to finish instead of failing.
  const { fileSystem = new OwnedDirectory(directory, { onYield: () => undefined }).fileSystem } =
    options;
  return DirectoryRepair.open(storageOptions(directory, { ...options, fileSystem }));
}

/** Atomically creates a data directory at an empty path. See `fillDirectory`. */
export function fillDataDirectory(
  directory: string,
  make: (directory: string) => Promise<void>,
): Promise<void> {
  return fillDirectory(storageOptions(directory, {}), make);
}

/** Like `fillDataDirectory`, but leaves a directory with data alone. See `fillIfEmpty`. */
export function fillEmptyDataDirectory(
  directory: string,
  fileSystem: FileSystem,
  make: (directory: string) => Promise<void>,
): Promise<boolean> {
  return fillIfEmpty(storageOptions(directory, { fileSystem }), make);
}

/** Opens a directory for scratch pages. See `ScratchPages.open`. */
export function openScratchPages(directory: string): Promise<ScratchPages> {
  const context = { fileSystem: nodeFileSystem, syncBytes: SYNC_BYTES };
  return ScratchPages.open({ ...context, directory: path.resolve(directory) });
}

function storageOptions(directory: string, options: NodeFileStorageOptions): FileStorageOptions {
  return {
    ...options,
    directory: path.resolve(directory),
    fileSystem: options.fileSystem ?? new OwnedDirectory(directory).fileSystem,
    clock: options.clock ?? nodeClock,
    randomBytes,
  };
}

/**
 * Opens a data directory, creating it if needed. Rejects like `FileStorage.open`. An engine opens
 * its storage itself, so give it `nodeFileStorage(directory)` instead.
 *
 * @example
 * const storage = await openFileStorage("./data", {
 *   createIdentity: () => Promise.reject(new Error("./data is not a data directory yet")),
 * });
 * console.log(storage.identity.clusterId);
 * await storage.close();
 */
export async function openFileStorage(
  directory: string,
  options: NodeFileStorageOptions & OpenStorageOptions,
): Promise<OpenedStorage> {
  const { createIdentity, onProgress, onNotice, usesPages, ...tuning } = options;
  return await nodeFileStorage(directory, tuning).open(options);
}
