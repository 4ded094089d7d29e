import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { filesSync } from "../threads/files-sync.ts";

/** Only frameworks use these names. */
const frameworkFolder = /^\.(?:next|svelte-kit|nuxt|output|nitro|astro|vinxi)$/;
/** These names mean the same only next to a `package.json`. */
const projectFolder = /^(?:build|dist|out|node_modules)$/;

/** Returns the folder around `path` that a build, an install or a deploy replaces, if any. */
export function replacedFolderOf(path: string): string | undefined {
  const folders = foldersAround(realPathOf(resolve(path)));
  const built = folders.find(
    (folder) =>
      frameworkFolder.test(basename(folder)) ||
      (projectFolder.test(basename(folder)) && existsSync(join(folder, "..", "package.json"))),
  );
  if (built !== undefined || !process.env.__NEXT_PRIVATE_STANDALONE_CONFIG) return built;
  // The standalone server of Next.js works in its own folder, wherever that has been copied to.
  const output = process.cwd();
  if (!folders.includes(output)) return undefined;
  // A volume that is mounted there outlives the container.
  return filesSync.stat(folders.find(existsSync)!).dev === filesSync.stat(output).dev
    ? output
    : undefined;
}

/** Returns `path` and its parents, without the root. */
function foldersAround(path: string): string[] {
  return path === dirname(path) ? [] : [path, ...foldersAround(dirname(path))];
}

/** Resolves the symbolic links in the part of `path` that exists. */
function realPathOf(path: string): string {
  if (path === dirname(path)) return path;
  try {
    return realpathSync.native(path);
  } catch {
    // Opening the directory reports any problem other than that it is missing.
    return join(realPathOf(dirname(path)), basename(path));
  }
}
