import { errnoOf } from "../../base/errno.ts";
import type { FileTimes } from "../platform.ts";
import { filesSync } from "../threads/files-sync.ts";

/** With `statx`, these have no birth time at all, or have changed since they were created. */
const references = ["/proc", "/", "/dev"];

/**
 * Whether Node.js has put the change time in place of the birth time. Equal times alone do not show
 * that, because a small file is often created and written within one tick of the kernel's clock.
 * But libuv gives up `statx` for the whole process, so any file whose times differ rules it out.
 */
export function isBirthTimeSubstituted(stats: FileTimes): boolean {
  return hasEqualTimes(stats) && !references.some(hasOwnBirthTime);
}

function hasEqualTimes({ birthtimeMs, ctimeMs }: FileTimes): boolean {
  return birthtimeMs === ctimeMs;
}

function hasOwnBirthTime(path: string): boolean {
  try {
    return !hasEqualTimes(filesSync.stat(path));
  } catch (error) {
    // A sandbox may hide the path, which proves nothing.
    if (errnoOf(error) === undefined) throw error;
    return false;
  }
}
