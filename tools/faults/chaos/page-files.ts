import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** The smallest cache, with which even a small store reads its pages from the disk. */
export const smallCacheArgs: readonly string[] = ["--cache-bytes", String(2 ** 20)];

/** Returns the paths of a data directory's page files, oldest first. */
export function pageFilesOf(dataDir: string): string[] {
  const directory = join(dataDir, "pages");
  const names = existsSync(directory) ? readdirSync(directory).sort() : [];
  return names.filter((name) => name.endsWith(".pages")).map((name) => join(directory, name));
}
