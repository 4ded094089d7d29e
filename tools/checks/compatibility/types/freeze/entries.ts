import { readdirSync } from "node:fs";
import { join, sep } from "node:path";
import { namesFor } from "../../../../build/bundle.mjs";
import { readManifest } from "../../../../build/one-package/manifests.mjs";

/** How users install d-engine: as the workspace packages, or as the root package that bundles them. */
export const DISTRIBUTIONS = ["packages", "one-package"] as const;

export type Distribution = (typeof DISTRIBUTIONS)[number];

/** One import specifier, such as `@d-engine/storage/testing`. */
export interface EntryPoint {
  readonly specifier: string;
  /** The name of its namespace import in frozen programs: `StorageTesting`. */
  readonly alias: string;
  /** Its declaration file, with forward slashes. */
  readonly file: string;
}

/** Lists the entry points of a built checkout, except the unstable `./internal`. */
export function readEntries(checkout: string, distribution: Distribution): EntryPoint[] {
  // A name is frozen under the first entry point that exports it, and "d-engine" exports some
  // classes as types only.
  if (distribution === "one-package") return entriesOf(checkout, /^d-engine\//).reverse();
  const packages = join(checkout, "packages");
  return readdirSync(packages).flatMap((name) => entriesOf(join(packages, name), /^@d-engine\//));
}

/** `prefix` is dropped from aliases, so that the client is `Client` in both distributions. */
function entriesOf(folder: string, prefix: RegExp): EntryPoint[] {
  const { name, exports = {} } = readManifest(folder);
  return Object.entries<{ readonly types: string }>(exports)
    .filter(([path]) => path !== "./internal" && path !== "./package.json")
    .flatMap(([path, { types }]) =>
      namesFor(folder, types).map((star) => {
        const specifier = name + path.slice(1).replace("*", star);
        const file = join(folder, types.replace("*", star)).replaceAll(sep, "/");
        return { specifier, alias: pascalCase(specifier.replace(prefix, "")), file };
      }),
    );
}

function pascalCase(path: string): string {
  return path
    .split(/[-/]/)
    .map((word) => word.charAt(0).toUpperCase() + word.slice(1))
    .join("");
}
