import { fsync } from "node:fs";
import { constants, type FileHandle, open, readdir, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { EngineError, type EngineErrorCode } from "@d-engine/core";

/**
 * Writes a file of everything that `pieces` yields. It has its name only when all of it is on the
 * disk and `check`, which is given the path to read it at, has resolved. For its owner alone: it
 * holds what is in the store.
 *
 * @throws EngineError `INVALID_REQUEST` for a name that is taken or cannot be one, `DISK_FULL`,
 *   `STORAGE_PERMISSION_DENIED`, `STORAGE_IO_ERROR`; nothing of the file is left then
 */
export async function writeNewFile<Checked>(
  file: string,
  pieces: AsyncIterable<Uint8Array>,
  check: (path: string) => Promise<Checked>,
): Promise<Checked> {
  await refuseExisting(file);
  await removeAbandoned(file);
  const temporary = partName(file, process.pid);
  try {
    await writePieces(temporary, pieces);
    const checked = await check(temporary);
    await refuseExisting(file);
    await rename(temporary, file);
    await syncDirectory(dirname(file));
    return checked;
  } catch (error) {
    throw isSystemError(error) ? cannotWrite(file, error) : error;
  } finally {
    await rm(temporary, { force: true });
  }
}

/**
 * Writes a file that is there only while `use` reads it, next to `place`.
 *
 * @throws EngineError as `writeNewFile`, and whatever `use` throws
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
    await rm(temporary, { force: true });
  }
}

async function writePieces(path: string, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  let target: FileHandle | undefined;
  try {
    for await (const piece of pieces) {
      // Not before there is something: a refusal should leave no file.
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
  throw new EngineError("INVALID_REQUEST", `${file} exists; name another file, or remove it`);
}

/** What a process that was killed had written of the same file. */
async function removeAbandoned(file: string): Promise<void> {
  const directory = dirname(file);
  const names = await readdir(directory).catch((): string[] => []);
  for (const name of names) {
    const pid = /\.(\d+)\.part$/.exec(name)?.[1];
    if (pid === undefined || name !== basename(partName(file, Number(pid)))) continue;
    if (!isRunning(Number(pid))) await rm(join(directory, name), { force: true });
  }
}

function partName(file: string, pid: number): string {
  return `${file}.${pid}.part`;
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** So that the name outlives a loss of power. Windows cannot, and need not. */
async function syncDirectory(directory: string): Promise<void> {
  if (process.platform === "win32") return;
  const handle = await open(directory, "r");
  try {
    await sync(handle);
  } finally {
    await handle.close();
  }
}

function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && "syscall" in error;
}

function cannotWrite(file: string, cause: NodeJS.ErrnoException): EngineError {
  const { code, todo } = meaningOf(cause.code);
  const message = `cannot write ${file}: ${cause.code}; nothing of it was left, ${todo}`;
  return new EngineError(code, message, { cause, outcome: "rejected" });
}

function meaningOf(errno: string | undefined): {
  readonly code: EngineErrorCode;
  readonly todo: string;
} {
  switch (errno) {
    case "ENOSPC":
    case "EDQUOT":
      return { code: "DISK_FULL", todo: "make room or name a file on another disk" };
    case "EACCES":
    case "EPERM":
    case "EROFS":
      return { code: "STORAGE_PERMISSION_DENIED", todo: "name a file where this user may write" };
    case "ENOENT":
    case "ENOTDIR":
    case "ENAMETOOLONG":
      return { code: "INVALID_REQUEST", todo: "name a file in a directory that exists" };
    case "ERR_ACCESS_DENIED":
      return {
        code: "STORAGE_PERMISSION_DENIED",
        todo: "run Node.js without its permission model",
      };
    case "EMFILE":
    case "ENFILE":
      return { code: "STORAGE_IO_ERROR", todo: "close some files or raise ulimit -n" };
    case "EIO":
      return { code: "STORAGE_IO_ERROR", todo: "name a file on another disk" };
    default:
      return { code: "STORAGE_IO_ERROR", todo: "name another file" };
  }
}

const newFile = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL;
const ownerOnly = 0o600;

/** By its descriptor: the handles that Yarn puts in place of those of Node cannot sync. */
async function sync({ fd }: FileHandle): Promise<void> {
  await promisify(fsync)(fd);
}
