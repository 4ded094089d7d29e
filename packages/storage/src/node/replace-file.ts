import { renameSync, rmSync, writeFileSync } from "node:fs";
import type { PinnedPaths } from "./local-system.js";

/** Replaces a small file atomically, without syncing it. Only the owner of the data can read it, by default. */
export function replaceFileSync(
  path: string,
  text: string,
  pinned: PinnedPaths | undefined,
  mode = 0o600,
): void {
  const resolve = (name: string): string => pinned?.resolve(name) ?? name;
  const unfinished = `${path}.tmp`;
  // Root may have been killed before it gave an earlier one away.
  rmSync(resolve(unfinished), { force: true });
  writeFileSync(resolve(unfinished), text, { mode, flag: "wx" });
  pinned?.adopt(unfinished);
  renameSync(resolve(unfinished), resolve(path));
}
