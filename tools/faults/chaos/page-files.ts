import { existsSync, readdirSync, watch } from "node:fs";
import { join } from "node:path";

/** The smallest cache, with which even a small store reads its pages from the disk. */
export const smallCacheArgs: readonly string[] = ["--cache-bytes", String(2 ** 20)];

/** Resolves with true as soon as a node begins a page file, or with false after `timeoutMs`. */
export function nextPageFile(dataDir: string, timeoutMs: number): Promise<boolean> {
  const directory = join(dataDir, "pages");
  if (!existsSync(directory)) return Promise.resolve(false);
  return new Promise((resolve) => {
    const end = (isBegun: boolean): void => {
      clearTimeout(late);
      watcher.close();
      resolve(isBegun);
    };
    const late = setTimeout(() => end(false), timeoutMs);
    const watcher = watch(directory, (_, name) => {
      if (name?.endsWith(".pages") && existsSync(join(directory, name))) end(true);
    });
  });
}

/** Returns the paths of a data directory's page files, oldest first. */
export function pageFilesOf(dataDir: string): string[] {
  const directory = join(dataDir, "pages");
  const names = existsSync(directory) ? readdirSync(directory).sort() : [];
  return names.filter((name) => name.endsWith(".pages")).map((name) => join(directory, name));
}
