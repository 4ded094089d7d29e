import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { namesFor } from "../../build/bundle.mjs";
import type { Manifest } from "./import-rules.ts";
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

type Targets = Readonly<Record<string, Readonly<Record<string, string>>>>;

interface PackageJson {
  readonly name: string;
  readonly exports?: Targets;
  readonly imports?: Targets;
  readonly bin?: Readonly<Record<string, string>>;
  readonly scripts?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
}

export function readManifests(): Manifest[] {
  return packageFolders().map((folder) => {
    const manifest = readPackageJson(`packages/${folder}/package.json`);
    const dependencies = { ...manifest.dependencies, ...manifest.peerDependencies };
    return { folder, name: manifest.name, dependencies: Object.keys(dependencies) };
  });
}

/** Maps each import specifier of our packages, such as `@d-engine/rpc/http2`, to its source file. */
export function readPackageIndexes(): Map<string, string> {
  return new Map(
    packageFolders().flatMap((folder) => {
      const { name, exports = {} } = readPackageJson(`packages/${folder}/package.json`);
      return Object.entries(exports).flatMap(([entry, { "d-engine-source": source }]) =>
        source === undefined
          ? []
          : [[name + entry.slice(1), `packages/${folder}${source.slice(1)}`] as const],
      );
    }),
  );
}

/** Returns the files that are loaded by name: exports, commands, scripts and configuration. */
export function readEntryPoints(): Set<string> {
  const found = new Set([
    "vitest.config.ts",
    "tools/checks/equal-bytes.ts",
    "tools/checks/code-cache/global-setup.ts",
    "tools/checks/isolate-tests.ts",
    "tools/checks/seed-properties.ts",
    "tools/harness/index.ts",
    "tools/harness/test-environment.ts",
    "tools/harness/workspace.ts",
  ]);
  for (const folder of packageFolders()) {
    const manifest = readPackageJson(`packages/${folder}/package.json`);
    const targets = { ...manifest.exports, ...manifest.imports };
    const sources = Object.values(targets).map((target) => target["d-engine-modules"]);
    for (const path of [...sources, ...Object.values(manifest.bin ?? {})]) {
      if (path === undefined) continue;
      const source = `packages/${folder}/${asSource(path)}`;
      for (const name of namesFor(root, source)) found.add(source.replace("*", name));
    }
  }
  const scripts = Object.values(readPackageJson("package.json").scripts ?? {}).join(" ");
  for (const [path] of scripts.matchAll(/[\w./-]+\.m?js\b/g)) found.add(asSource(path));
  for (const path of listPaths("examples")) found.add(path); // started by hand
  for (const path of listPaths("tools/checks/interop/medusa/shop")) found.add(path); // loaded by Medusa
  for (const path of listPaths("tools")) if (/-main\.(?:ts|mjs)$/.test(path)) found.add(path); // spawned
  // Programs that tests start, as users would.
  for (const path of listPaths("packages")) if (/\/test\/[\w-]+\.mjs$/.test(path)) found.add(path);
  for (const page of listPaths("packages").filter((path) => path.endsWith(".html"))) {
    const folder = page.slice(0, page.lastIndexOf("/"));
    // A page refers to `./main.js`, which is built from the .ts file next to it.
    for (const [, name] of readText(page).matchAll(/<script src="[^"]*\/([\w-]+)\.js"/g)) {
      found.add(`${folder}/${name}.ts`);
    }
  }
  return found;
}

/** `./dist/cli/main.js` is built from `src/cli/main.ts`; `bench/dist/main.js` from `bench/main.ts`. */
function asSource(path: string): string {
  const plain = path.replace(/^\.\//, "");
  if (plain.startsWith("dist/")) return plain.replace(/^dist/, "src").replace(/\.js$/, ".ts");
  return plain.replace(/\/dist\/(.*)\.js$/, "/$1.ts");
}

function packageFolders(): string[] {
  return readdirSync(join(root, "packages")).filter((name) =>
    existsSync(join(root, "packages", name, "package.json")),
  );
}

function readPackageJson(path: string): PackageJson {
  return JSON.parse(readText(path)) as PackageJson;
}
