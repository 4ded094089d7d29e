import { closeSync, createReadStream, openSync, readSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { errnoOf } from "../../base/errno.ts";
import { EngineError } from "../../base/errors.ts";
import { filesSync } from "../threads/files-sync.ts";
import { pathMistake } from "./typed-path.ts";
import { NotTextError } from "./user-text.ts";

/** A kind of file that users give us, such as a configuration or a key. */
export interface FileFormat<T> {
  /** Completes the advice "specify …". */
  readonly what: string;
  /** Stops a wrong path, such as that of a device, from exhausting memory. */
  readonly bytesMax: number;
  /** Set if the file may be read twice, which would find a pipe empty. */
  readonly refusesPipes?: boolean;
  /** Decodes the content with the functions of `user-text.ts`, and reports faults with `refuse`. */
  parse(bytes: Buffer, refuse: Refuse): T;
}

/** `problem` follows the file's name in a sentence, and must not quote a secret. */
export type Refuse = (problem: string, fix?: string, cause?: unknown) => never;

/** An `INVALID_REQUEST` that names an unusable file, the cause and the fix. */
export class UserFileError extends EngineError {
  readonly problem: string;
  readonly fix: string;

  constructor(name: string, problem: string, fix: string, cause?: unknown) {
    super("INVALID_REQUEST", `${name} ${problem}; ${fix}`, cause === undefined ? {} : { cause });
    this.problem = problem;
    this.fix = fix;
  }
}

/**
 * Reads and parses a file or a pipe. `name` is its name in errors, such as `--ca ca.pem`.
 *
 * @throws UserFileError
 */
export async function readUserFile<T>(
  path: string,
  format: Omit<FileFormat<T>, "refusesPipes">,
  name = path,
  signal?: AbortSignal,
): Promise<T> {
  let bytes: Buffer;
  try {
    // A stream needs the thread pool of Node.js, for which a node's start must not wait.
    // `end` is inclusive, so a file that is too large yields one byte too many.
    bytes = isSpecial(path)
      ? await buffer(createReadStream(path, { end: format.bytesMax, signal }))
      : readAtMost(path, format.bytesMax + 1);
  } catch (cause) {
    return refuseUnreadable(refuser(name, format), path, cause);
  }
  return parseUserFile(bytes, format, name);
}

/** Like `readUserFile`, but blocks. */
export function readUserFileSync<T>(path: string, format: FileFormat<T>, name = path): T {
  const refuse = refuser(name, format);
  let bytes: Buffer | undefined;
  try {
    if (!(format.refusesPipes && isSpecial(path))) bytes = readAtMost(path, format.bytesMax + 1);
  } catch (cause) {
    return refuseUnreadable(refuse, path, cause);
  }
  return bytes ? parseUserFile(bytes, format, name) : refuse("is not a regular file");
}

/** Like `readUserFile`, for content that came another way, such as standard input. */
export function parseUserFile<T>(content: Uint8Array, format: FileFormat<T>, name: string): T {
  const refuse = refuser(name, format);
  if (content.length > format.bytesMax) refuse(`is too large (limit ${format.bytesMax} bytes)`);
  try {
    return format.parse(Buffer.from(content.buffer, content.byteOffset, content.length), refuse);
  } catch (error) {
    if (!(error instanceof NotTextError)) throw error;
    return refuse(`is not valid text: ${error.what}`, "save it as UTF-8");
  }
}

/** Reports a failed read like `readUserFile`, for a file that the caller streams. @throws UserFileError */
export function refuseUserFile(path: string, what: string, cause: unknown): never {
  return refuseUnreadable(refuser(path, { what }), path, cause);
}

function refuser(name: string, { what }: Pick<FileFormat<unknown>, "what">): Refuse {
  return (problem, fix = `specify ${what}`, cause) => {
    throw new UserFileError(name, problem, fix, cause);
  };
}

function refuseUnreadable(refuse: Refuse, path: string, cause: unknown): never {
  const errno = errnoOf(cause) ?? "unknown error";
  if (errno === "EISDIR") return refuse("is a directory", undefined, cause);
  if (errno === "EACCES" || errno === "EPERM") {
    return refuse("cannot be read (permission denied)", "let this user read it", cause);
  }
  const mistake = errno === "ENOENT" ? pathMistake(String(path)) : undefined;
  if (mistake)
    refuse(`cannot be read (no such file): its path ${mistake.problem}`, mistake.fix, cause);
  const reason = errno === "ENOENT" ? "no such file" : errno;
  return refuse(`cannot be read (${reason})`, undefined, cause);
}

function isSpecial(path: string): boolean {
  const stats = filesSync.stat(path);
  return !stats.isFile() && !stats.isDirectory();
}

const pieceBytes = 64 * 1024;

function readAtMost(path: string, bytesMax: number): Buffer {
  const fd = openSync(path, "r");
  try {
    const piece = Buffer.allocUnsafe(pieceBytes);
    const pieces: Buffer[] = [];
    for (let left = bytesMax; left > 0;) {
      const count = readSync(fd, piece, 0, Math.min(left, pieceBytes), null);
      if (count === 0) break;
      pieces.push(Buffer.from(piece.subarray(0, count)));
      left -= count;
    }
    return Buffer.concat(pieces);
  } finally {
    closeSync(fd);
  }
}
