import { existsSync } from "node:fs";
import { bestEffort } from "./at-exit.js";
import type { PinnedDirectory } from "./pinned-directory.js";
import { replaceFileSync } from "./replace-file.js";

/** Lists our names instead of `*`, in case the directory also holds the user's files. */
const content = `# Written by d-engine. The log and the snapshots hold every key and value.
/.gitignore*
/.pending-join*
/.starts*
/damaged-*/
/exchange.json*
/identity.json*
/lock/
/log/
/prepared/
/snapshots/
`;

/** Keeps the data out of Git. An existing `.gitignore` is left alone. */
export function ensureGitIgnore(directory: PinnedDirectory): void {
  const path = `${directory.path}/.gitignore`;
  bestEffort(() => {
    if (!existsSync(directory.resolve(path))) replaceFileSync(path, content, directory, 0o644);
  });
}
