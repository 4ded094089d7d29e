import { gzipSync } from "node:zlib";
import { DISTRIBUTIONS, readEntries } from "./entries.js";
import { Programs } from "./programs.js";
import { Release } from "./release.js";

/**
 * Freezes the exports and types of a built release, as programs that use all of them. The programs
 * are compressed to a sixth of their size; search them with `zgrep`.
 *
 * @returns file contents by path, such as `packages/Client.mts.gz`
 */
export function freezeTypes(checkout: string): Map<string, string | Uint8Array> {
  const files = new Map<string, string | Uint8Array>();
  for (const distribution of DISTRIBUTIONS) {
    const release = new Release(checkout, readEntries(checkout, distribution));
    for (const [name, text] of new Programs(release).write()) {
      const path = `${distribution}/${name}`;
      if (name.endsWith(".mts")) files.set(`${path}.gz`, gzipSync(text, { level: 9 }));
      else files.set(path, text);
    }
  }
  return files;
}
