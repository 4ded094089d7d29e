import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ENTRIES, PROGRAMS } from "../../build/one-package/entries.mjs";
import { type SourceFile, sourceFile } from "./source.ts";

const root = join(import.meta.dirname, "..", "..", "..");

/** Folders that are third-party, generated or not source. */
const skipped: ReadonlySet<string> = new Set(
  "node_modules dist lib gen coverage data .git .tmp .bench .crash-test .chaos".split(" "),
);

/** Lists all checked paths, relative to the checkout's root and sorted. */
export function listPaths(folder = "", checkout = root): string[] {
  return readdirSync(join(checkout, folder), { withFileTypes: true })
    .filter(({ name }) => !skipped.has(name))
    .flatMap((entry) => {
      const path = folder === "" ? entry.name : `${folder}/${entry.name}`;
      return entry.isDirectory() ? listPaths(path, checkout) : [path];
    })
    .sort();
}

export function readText(path: string): string {
  return readFileSync(join(root, path), "utf8");
}

export function exists(path: string): boolean {
  return existsSync(join(root, path));
}

export function readSources(): SourceFile[] {
  return listPaths()
    .filter((path) => /\.(?:ts|mts|mjs|js)$/.test(path))
    .map((path) => sourceFile(path, readText(path)));
}

/** Returns the files that are loaded by name: exports, commands, scripts and configuration. */
export function readEntryPoints(): Set<string> {
  const { scripts } = JSON.parse(readText("package.json")) as { readonly scripts: object };
  const named = [...Object.values(scripts), readText("vitest.config.ts")].join(" ");
  const isStarted = [
    /^examples\//, // by hand
    /^tools\/checks\/interop\/medusa\/shop\//, // by Medusa
    /^(?:tools\/.*[/-]main|src\/simulator\/(?:main|check-history))\.(?:ts|mjs)$/, // as a tool
    /^test\/\w+\/[\w-]+\.mjs$/, // by tests, as users would
  ];
  return new Set([
    "vitest.config.ts",
    "src/console/web/main.ts",
    ...Object.values({ ...ENTRIES, ...PROGRAMS }).map((path) => `src/${path}`),
    ...(named.match(/[\w/-]+\.(?:mjs|ts)\b/g) ?? []),
    ...listPaths().filter((path) => isStarted.some((pattern) => pattern.test(path))),
  ]);
}
