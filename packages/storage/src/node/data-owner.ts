import { lchownSync, statSync } from "node:fs";
import { bestEffort } from "./at-exit.js";

export interface DataOwner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * The user to whom root must give what it creates: the owner of the first of `paths` that exists.
 * `undefined` if this process is not root, or root is the owner.
 *
 * Files are private to their owner, so one file left by a script run with sudo would lock the service's
 * own user out. Refusing root is no option: containers often run as root on another user's volume.
 */
export function ownerBesidesRoot(...paths: readonly string[]): DataOwner | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  for (const path of paths) {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) continue;
    return stats.uid === 0 ? undefined : { uid: stats.uid, gid: stats.gid };
  }
  return undefined;
}

/** Never follows a link, which the owner could have put there. Some file systems have no owners. */
export function giveTo(owner: DataOwner | undefined, path: string): void {
  if (owner !== undefined) bestEffort(() => lchownSync(path, owner.uid, owner.gid));
}
