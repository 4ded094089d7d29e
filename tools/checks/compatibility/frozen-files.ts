/*
 * A release's folder in `programs/released` and `types/gen` holds only the files that differ from the
 * release before it. Its file `dropped` lists the files of that release which it no longer has.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join, sep } from "node:path";
import { versionsBefore } from "./releases.mjs";

/** File contents by path, with `/`. */
export type Files = ReadonlyMap<string, Buffer>;

const dropped = "dropped";

/** Returns all files of a release, sorted by path. `parent` has a folder for each release. */
export function readFrozen(parent: string, version: string): Files {
  const files = new Map<string, Buffer>();
  for (const each of [...versionsBefore(version), version]) {
    const folder = join(parent, each);
    for (const path of readFileSync(join(folder, dropped), "utf8").split("\n")) files.delete(path);
    for (const path of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
      if (path === dropped || !statSync(join(folder, path)).isFile()) continue;
      files.set(path.replaceAll(sep, "/"), readFileSync(join(folder, path)));
    }
  }
  return new Map([...files].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Returns what the folder of a release must hold, so that `readFrozen` returns `files`. */
export function changedFiles(parent: string, version: string, files: Files): Files {
  const previous = versionsBefore(version).at(-1);
  const before: Files = previous === undefined ? new Map() : readFrozen(parent, previous);
  const gone = [...before.keys()].filter((path) => !files.has(path));
  const changed = [...files].filter(([path, bytes]) => !before.get(path)?.equals(bytes));
  return new Map([...changed, [dropped, Buffer.from(gone.map((path) => `${path}\n`).join(""))]]);
}
