import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Declarations } from "../../../build/one-package/declarations.mjs";
import { typesOf } from "../../../build/one-package/manifests.mjs";
import { readReleasedExports } from "./check-distribution.ts";
import { type Distribution, readEntries } from "./freeze/entries.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");
const addedFile = "tools/checks/compatibility/types/added.ts";

/** Sets of exports, each written as specifier and name: `d-engine/client connect`. */
export interface Names {
  readonly exported: ReadonlySet<string>;
  readonly released: ReadonlySet<string>;
  /** Listed in `added.ts`. The reference is generated, so it alone would accept any name. */
  readonly added: ReadonlySet<string>;
  /** Listed in the API reference. */
  readonly documented: ReadonlySet<string>;
}

/** Describes each export that no release had and that was not added on purpose, and how to fix it. */
export function findAccidentalNames({ exported, released, added, documented }: Names): string[] {
  return [...exported]
    .filter((line) => !released.has(line))
    .flatMap((line) => {
      const [specifier, name] = line.split(" ");
      // Users get `@d-engine/client` as `d-engine/client`.
      const published = line.replace(/^@/, "");
      if (added.has(published) && documented.has(published)) return [];
      const advice = added.has(published)
        ? 'docs/api lacks it. Run "npm run reference", or move it to "./internal"'
        : `Export it from the package's "./internal" instead. If it is for users, list it in ${addedFile} and run "npm run reference"`;
      return [
        `${specifier} exports ${name}, which the next release would have to keep. ${advice}.`,
      ];
    });
}

/** Describes each entry of `added.ts` that is not a new export of the published package. */
export function findStaleAdditions({ exported, released, added }: Names): string[] {
  return [...added]
    .filter((line) => released.has(line) || !exported.has(line))
    .map((line) => `${line} is released or not exported: remove it from ${addedFile}`);
}

/** Reads the values and types that the current build exports, except from `./internal`. */
export function readExported(distribution: Distribution): Set<string> {
  const declarations = new Declarations((specifier) => typesOf(root, specifier));
  return new Set(
    readEntries(root, distribution).flatMap(({ specifier, file }) =>
      [...declarations.namesOf(file)].map((name) => `${specifier} ${name}`),
    ),
  );
}

/** Reads the names that any release exported. */
export function readReleased(distribution: Distribution): Set<string> {
  return new Set(readReleasedExports(distribution, "names.txt").keys());
}

/** Reads the index at the end of each page of the API reference. It omits deprecated names. */
export function readDocumented(): Set<string> {
  const folder = join(root, "docs", "api");
  const text = readdirSync(folder)
    .map((page) => readFileSync(join(folder, page), "utf8"))
    .join("");
  return new Set(
    [...text.matchAll(/^- \*\*`(d-engine.*?)`:\*\*(.*)/gm)].flatMap(([, specifier, row = ""]) =>
      [...row.matchAll(/\[`(\w+)`\]/g)].map(([, name]) => `${specifier} ${name}`),
    ),
  );
}
