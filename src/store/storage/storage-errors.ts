import { errnoOf, isResourceShortage } from "../../base/errno.ts";
import { EngineError } from "../../base/errors.ts";
import { InvariantViolation } from "../../base/invariant.ts";

export { errnoOf, isResourceShortage };

/** Whether an operation failed because the disk is full, which may be temporary. */
export function isNoSpace(error: unknown): boolean {
  const errno = errnoOf(error);
  return errno === "ENOSPC" || errno === "EDQUOT";
}

/** Whether a path, or one of its parent directories, does not exist. */
export function isMissing(error: unknown): boolean {
  const errno = errnoOf(error);
  return errno === "ENOENT" || errno === "ENOTDIR";
}

/** Says nothing about stopping, because a node outlasts some failures, such as a checkpoint's. */
const unreliable = "the disk cannot be trusted: check the system log for its errors";
const diskFullAdvice = "the disk is full: free some space";

/**
 * Advice by error code. It blames the disk only for errors that come from the device or its file
 * system.
 */
const adviceByErrno: ReadonlyMap<string, string> = new Map([
  ...["EIO", "ENXIO", "ENODEV", "EBADMSG", "EUCLEAN", "EREMOTEIO"].map(
    (errno) => [errno, unreliable] as const,
  ),
  ["EMFILE", "this process has run out of file descriptors: close some, or raise ulimit -n"],
  ["ENFILE", "the system has run out of file descriptors: close some, or raise its limit"],
  ["ENOMEM", "the system has run out of memory"],
  ["EFBIG", "the file would exceed the size limit of this process: raise ulimit -f"],
  ["ENOENT", "another program has deleted or moved it"],
  ["EISDIR", "found a directory where a file was expected"],
  ["ENOTDIR", "found a file where a directory was expected"],
  ["EBUSY", "another program is using it"],
]);

/** Advice for ENOSPC on a write into preallocated space. */
export const overwriteDiskFullAdvice =
  "the node stops because a write to preallocated space found the disk full: btrfs, ZFS " +
  "and other file systems that copy on write need free blocks even to overwrite. Free " +
  "some space and restart the node; see 'File systems' in docs/data-directory.md for how " +
  "to avoid this";

/**
 * Builds an error that names the likely cause of a file failure. `withoutSpace` is the advice for a
 * full disk.
 */
export function storageError(
  doing: string,
  path: string,
  error: unknown,
  withoutSpace = diskFullAdvice,
): Error {
  if (error instanceof EngineError || error instanceof InvariantViolation) return error;
  const errno = errnoOf(error) ?? String(error);
  if (errno === "ERR_ACCESS_DENIED") {
    return new EngineError(
      "STORAGE_PERMISSION_DENIED",
      `${doing} ${path} was denied by the permission model of Node.js (${(error as Error).message}); ` +
        "durable writes need fsync: run without --permission, or connect to a server with d-engine/client",
      { cause: error },
    );
  }
  if (errno === "EACCES" || errno === "EPERM" || errno === "EROFS") {
    return new EngineError(
      "STORAGE_PERMISSION_DENIED",
      `${doing} ${path} failed: ${errno}; give this user write access or choose another directory`,
      { cause: error },
    );
  }
  if (doing === "creating" && invalidPathErrnos.has(errno)) {
    return new EngineError(
      "INVALID_REQUEST",
      `${path} cannot be made a data directory: ${errno}; choose the path of a directory`,
      { cause: error },
    );
  }
  const advice = isNoSpace(error) ? withoutSpace : adviceByErrno.get(errno);
  const message = `${doing} ${path} failed: ${errno}${advice === undefined ? "" : `; ${advice}`}`;
  return new EngineError("STORAGE_IO_ERROR", message, { cause: error });
}

/** Errors that mean a directory cannot exist at a path. They do not indicate a disk fault. */
const invalidPathErrnos = new Set([
  "EEXIST",
  "ENOTDIR",
  "ENOENT",
  "ENAMETOOLONG",
  "ELOOP",
  "EINVAL",
]);

/** Runs one disk operation, and adds the action and path to any error. */
export function naming<T>(
  doing: string,
  path: string,
  operation: () => Promise<T>,
  withoutSpace?: string,
): Promise<T> {
  // Not `async`, because every log write goes through here.
  const named = (error: unknown): never => {
    throw storageError(doing, path, error, withoutSpace);
  };
  try {
    return operation().catch(named);
  } catch (error) {
    return Promise.reject(error).catch(named);
  }
}

/**
 * A `DATA_CORRUPTION` error with the location of the damage, so that repair can continue past it.
 */
export class FileDamage extends EngineError {
  readonly path: string;
  /** `undefined` if the whole file is affected. */
  readonly offset: number | undefined;
  readonly what: string;

  constructor(place: Pick<FileDamage, "path" | "offset" | "what">, message: string) {
    super("DATA_CORRUPTION", message);
    this.path = place.path;
    this.offset = place.offset;
    this.what = place.what;
  }
}

/** Returns the error for damaged stored bytes, with advice. */
export function dataCorruption(path: string, offset: number, what: string): FileDamage {
  return new FileDamage(
    { path, offset, what },
    `${path} is damaged at byte ${offset}: ${what}; acknowledged writes may be lost, so ` +
      "the node does not start: run 'd-engine repair' to see what is lost and what can be " +
      "done",
  );
}
