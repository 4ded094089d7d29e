import { renameSync, writeFileSync } from "node:fs";
import { thisPlatform } from "../../../platform/this-platform.ts";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import type { PinnedPaths } from "./local-system.ts";

/**
 * Replaces a small file atomically, without syncing it. By default, only the data's owner can read
 * it.
 */
export function replaceFileSync(
  path: string,
  text: string,
  pinned: PinnedPaths | undefined,
  mode = 0o600,
): void {
  const resolve = (name: string): string => pinned?.resolve(name) ?? name;
  const unfinished = `${path}.tmp`;
  // Root may have been killed before changing the owner of an earlier temporary file.
  filesSync.rm(resolve(unfinished), { force: true });
  writeFileSync(resolve(unfinished), text, { mode, flag: "wx" });
  pinned?.adopt(unfinished);
  thisPlatform().whenFreeSync(() => renameSync(resolve(unfinished), resolve(path)));
}
