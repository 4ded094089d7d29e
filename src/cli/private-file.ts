import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { EngineError } from "../base/errors.ts";
import { filesSync } from "../platform/threads/files-sync.ts";

/** Creates or replaces a file in one step. Only the owner can read it, or any folder that is new. */
export function writePrivateFile(path: string, text: string): void {
  const partial = `${path}.partial`;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    filesSync.rm(partial, { force: true });
    writeFileSync(partial, text, { flag: "wx", mode: 0o600, flush: true });
    renameSync(partial, path);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const message = `cannot write ${path} (${code}); choose a folder that you can write to`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}
