import { EngineError } from "../../../base/errors.ts";
import type { DirectoryLock, FileSystem, Held } from "../file-system.ts";
import { naming } from "../storage-errors.ts";
import { isExchangeName } from "./exchange.ts";
import { IDENTITY_NAME, IDENTITY_TEMPORARY_NAME } from "./identity-file.ts";

/** The log's subdirectory in a data directory. */
export const LOG_NAME = "log";
/** The snapshots' subdirectory in a data directory. */
export const SNAPSHOTS_NAME = "snapshots";
/** The subdirectory of the checkpoints. It is created with the first one. */
export const PAGES_NAME = "pages";

export const DATA_FOLDERS: readonly string[] = [LOG_NAME, SNAPSHOTS_NAME, PAGES_NAME];

/** The lock's subdirectory. Its contents are up to the `FileSystem`. */
export const LOCK_NAME = "lock";

/**
 * Creates and exclusively locks the directory. Rejects with `INVALID_REQUEST` if it holds unrelated
 * files, `DATA_DIR_LOCKED` if in use, or `STORAGE_PERMISSION_DENIED` if not writable. `advice`
 * replaces the usual advice in the message of `DATA_DIR_LOCKED`.
 */
export async function claimDirectory(
  fileSystem: FileSystem,
  directory: string,
  advice?: string,
): Promise<DirectoryLock> {
  await naming("creating", directory, () => fileSystem.mkdir(directory));
  const lockDirectory = `${directory}/${LOCK_NAME}`;
  const outcome = await naming("locking", directory, async () => {
    const unpin = await fileSystem.pin?.(directory);
    try {
      await refuseForeign(fileSystem, directory);
      await fileSystem.mkdir(lockDirectory);
      return await fileSystem.lock(lockDirectory);
    } finally {
      unpin?.();
    }
  });
  if (outcome.kind === "locked") return outcome.lock;
  throw lockedError(directory, outcome, advice);
}

export function lockedError(directory: string, outcome: Held, advice?: string): EngineError {
  if (advice !== undefined) {
    const holder = outcome.isSelf === true ? "this process" : (outcome.holder ?? "another process");
    return new EngineError("DATA_DIR_LOCKED", `${directory} is in use by ${holder}: ${advice}`);
  }
  if (outcome.isSelf === true) {
    return new EngineError(
      "DATA_DIR_LOCKED",
      `${directory} is open in this process already: use the engine that has it, or close that one ` +
        "first; where code is loaded more than once, start a SharedEngine instead",
    );
  }
  return new EngineError(
    "DATA_DIR_LOCKED",
    `${directory} is in use by ${outcome.holder ?? "another process"}: ` +
      "stop that process, choose another directory, or use SharedEngine in both processes to share it",
  );
}

/** Rejects a directory that holds unrelated files, because the path may be a mistake. */
async function refuseForeign(fileSystem: FileSystem, directory: string): Promise<void> {
  const names = await naming("reading", directory, () => fileSystem.readdir(directory));
  if (names.includes(IDENTITY_NAME)) return;
  const foreign = names.find(
    (name) => !ownNames.has(name) && !isExchangeName(name) && !name.startsWith("."),
  );
  if (foreign === undefined) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `${directory} holds '${foreign}', which is not d-engine data: choose an empty directory`,
  );
}

/** Names that an interrupted creation or a fresh mount may leave in the directory. */
const ownNames = new Set([
  ...DATA_FOLDERS,
  LOCK_NAME,
  IDENTITY_TEMPORARY_NAME,
  "lost+found",
  // The self-signed certificates of `etcd serve`, under the name that etcd uses.
  "fixtures",
]);
