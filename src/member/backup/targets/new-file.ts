import { fsync } from "node:fs";
import { constants, type FileHandle, open, readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { EngineError, type EngineErrorCode } from "../../../base/errors.ts";
import { pathMistake } from "../../../platform/user-files/typed-path.ts";
import { localSystem } from "../../../store/storage/node/local-system.ts";
import { nodeFileSystem } from "../../../store/storage/node/node-file-system.ts";

const { files } = localSystem;

/**
 * Writes `pieces` to a new file. The file gets its final name only after it is synced and `check`
 * has accepted the temporary copy. Only the owner can read it, since it holds the store's data.
 *
 * @throws EngineError `INVALID_REQUEST` if the file exists or the path is invalid, `DISK_FULL`,
 *   `STORAGE_PERMISSION_DENIED` or `STORAGE_IO_ERROR`. No partial file is left behind.
 */
export async function writeNewFile<Checked>(
  file: string,
  pieces: AsyncIterable<Uint8Array>,
  check: (path: string) => Promise<Checked>,
): Promise<Checked> {
  const mistake = pathMistake(file);
  if (mistake !== undefined) {
    const message = `cannot write ${JSON.stringify(file)}: its path ${mistake.problem}; ${mistake.fix}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  await refuseExisting(file);
  await removeAbandoned(file);
  const temporary = partName(file, process.pid);
  try {
    await writePieces(temporary, pieces);
    const checked = await check(temporary);
    await refuseExisting(file);
    await files.rename(temporary, file);
    await nodeFileSystem.syncDirectory(dirname(file));
    return checked;
  } catch (error) {
    throw isSystemError(error) ? cannotWrite(file, error) : error;
  } finally {
    await files.rm(temporary, { force: true });
  }
}

/**
 * Writes `pieces` to a temporary file next to `place` and deletes it after `use` settles.
 *
 * @throws EngineError the same errors as `writeNewFile`, and any error from `use`
 */
export async function withTemporaryFile<Result>(
  place: string,
  pieces: AsyncIterable<Uint8Array>,
  use: (path: string) => Promise<Result>,
): Promise<Result> {
  await removeAbandoned(place);
  const temporary = partName(place, process.pid);
  try {
    await writePieces(temporary, pieces);
    return await use(temporary);
  } catch (error) {
    throw isSystemError(error) ? cannotWrite(temporary, error) : error;
  } finally {
    await files.rm(temporary, { force: true });
  }
}

/** Returns a name for a temporary directory next to `place`, and deletes abandoned ones. */
export async function temporaryDirectoryName(place: string): Promise<string> {
  await removeAbandoned(place, true);
  return partName(place, process.pid);
}

async function writePieces(path: string, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  let target: FileHandle | undefined;
  try {
    for await (const piece of pieces) {
      // Open the file only when the first chunk arrives, so that a rejected request leaves no file.
      target ??= await open(path, newFile, ownerOnly);
      await target.writeFile(piece);
    }
    if (target !== undefined) await sync(target);
  } finally {
    await target?.close();
  }
}

async function refuseExisting(file: string): Promise<void> {
  const there = await stat(file).catch(() => undefined);
  if (there === undefined) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `${file} already exists; remove it or choose another name`,
  );
}

/** Deletes partial copies of `file` that killed processes left behind. */
async function removeAbandoned(file: string, recursive = false): Promise<void> {
  const directory = dirname(file);
  const names = await readdir(directory).catch((): string[] => []);
  for (const name of names) {
    const unfinished = unfinishedFile(name);
    if (unfinished?.file !== basename(file)) continue;
    if (!isRunning(unfinished.pid))
      await files.rm(join(directory, name), { force: true, recursive });
  }
}

function partName(file: string, pid: number): string {
  return `${file}.${pid}.part`;
}

/** If `name` is that of a partial copy, returns the file's final name and the writing process. */
export function unfinishedFile(
  name: string,
): { readonly file: string; readonly pid: number } | undefined {
  const [, file, pid] = /^(.*)\.([1-9]\d*)\.part$/s.exec(name) ?? [];
  return file === undefined ? undefined : { file, pid: Number(pid) };
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && "syscall" in error;
}

function cannotWrite(file: string, cause: NodeJS.ErrnoException): EngineError {
  const { code, todo } = meaningOf(cause.code);
  const message = `cannot write ${file}: ${cause.code}; no partial file was left; ${todo}`;
  return new EngineError(code, message, { cause, outcome: "rejected" });
}

function meaningOf(errno: string | undefined): {
  readonly code: EngineErrorCode;
  readonly todo: string;
} {
  switch (errno) {
    case "ENOSPC":
    case "EDQUOT":
      return { code: "DISK_FULL", todo: "free up space or choose another disk" };
    case "EACCES":
    case "EPERM":
    case "EROFS":
      return {
        code: "STORAGE_PERMISSION_DENIED",
        todo: "choose a location that this user can write to",
      };
    case "ENOENT":
    case "ENOTDIR":
    case "ENAMETOOLONG":
      return { code: "INVALID_REQUEST", todo: "choose an existing directory" };
    case "ERR_ACCESS_DENIED":
      return {
        code: "STORAGE_PERMISSION_DENIED",
        todo: "run Node.js without its permission model",
      };
    case "EMFILE":
    case "ENFILE":
      return { code: "STORAGE_IO_ERROR", todo: "close some files or raise ulimit -n" };
    case "EIO":
      return { code: "STORAGE_IO_ERROR", todo: "choose another disk" };
    default:
      return { code: "STORAGE_IO_ERROR", todo: "choose another file" };
  }
}

const newFile = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL;
const ownerOnly = 0o600;

/** Syncs by descriptor, because Yarn's replacement for `FileHandle` has no `sync`. */
async function sync({ fd }: FileHandle): Promise<void> {
  await promisify(fsync)(fd);
}
