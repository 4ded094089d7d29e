import { gzipSync } from "node:zlib";
import { type Files, readFrozen } from "../../frozen-files.ts";
import { versionsBefore } from "../../releases.mjs";
import { DISTRIBUTIONS, readEntries } from "./entries.ts";
import { Programs } from "./programs.ts";
import { Release } from "./release.ts";

/**
 * Freezes the exports and types of a built release, as programs that use all of them. The programs
 * are compressed to a sixth of their size; search them with `zgrep`. `names.txt` and `values.txt` list
 * only the exports that no earlier release in `parent` has.
 *
 * @returns file contents by path, such as `packages/Client.mts.gz`
 */
export function freezeTypes(checkout: string, parent: string, version: string): Files {
  const earlier = versionsBefore(version).map((each) => readFrozen(parent, each));
  const files = new Map<string, Buffer>();
  for (const distribution of DISTRIBUTIONS) {
    const release = new Release(checkout, readEntries(checkout, distribution));
    for (const [name, text] of new Programs(release).write()) {
      const path = `${distribution}/${name}`;
      if (name.endsWith(".mts")) files.set(`${path}.gz`, gzipSync(text, { level: 9 }));
      else {
        const known = new Set(earlier.flatMap((frozen) => linesOf(frozen.get(path))));
        const added = linesOf(text).filter((line) => !known.has(line));
        files.set(path, Buffer.from(added.map((line) => `${line}\n`).join("")));
      }
    }
  }
  return files;
}

function linesOf(list: Buffer | string = ""): string[] {
  return `${list}`.split("\n").filter((line) => line !== "");
}
