import { lchownSync } from "node:fs";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import { bestEffort } from "./at-exit.ts";

export interface DataOwner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Returns the user who should own files that root creates: the owner of the first existing path in
 * `paths`. Returns `undefined` if this process is not root, or if root is the owner.
 *
 * Files are private to their owner, so a single file left by a script run with sudo would lock out
 * the service's own user. Refusing to run as root is not an option, because containers often run as
 * root on another user's volume.
 */
export function ownerBesidesRoot(...paths: readonly string[]): DataOwner | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  for (const path of paths) {
    const stats = filesSync.stat(path, { throwIfNoEntry: false });
    if (stats === undefined) continue;
    return stats.uid === 0 ? undefined : { uid: stats.uid, gid: stats.gid };
  }
  return undefined;
}

/**
 * Changes a file's owner without following symlinks, which the owner could have planted. Failures
 * are ignored, because some file systems have no owners.
 */
export function giveTo(owner: DataOwner | undefined, path: string): void {
  if (owner !== undefined) bestEffort(() => lchownSync(path, owner.uid, owner.gid));
}
