import { posix } from "node:path";
import { isProduct, type SourceFile, type Violation } from "./source.ts";

/** The folders under `src` in the order of their table, each with the folders that it imports. */
export type Arrows = ReadonlyMap<string, readonly string[]>;

/**
 * The parts of some folders, highest layer first. A part is a subfolder such as `wire/`, a file, or
 * `TOP_LEVEL` for the files that have no row of their own.
 */
export type Layers = ReadonlyMap<string, readonly (readonly string[])[]>;

const TOP_LEVEL = "top level";
/** Every folder may import this one, so the table leaves it out. */
const BASE = "base";

/** Returns the cells of the table whose second column has this heading. */
function rowsOf(architecture: string, heading: string): string[][] {
  const table = new RegExp(`^\\| Folder \\| ${heading} .*\\n.*\\n((?:\\|.*\\n)+)`, "m");
  const [, rows = ""] = table.exec(architecture) ?? [];
  const cellsOf = (row: string) => row.split("|").map((cell) => cell.trim());
  return rows
    .replaceAll("`", "")
    .trimEnd()
    .split("\n")
    .map((row) => cellsOf(row).slice(1));
}

/** Reads the table of folders in ARCHITECTURE.md, which names an import by its last segment. */
export function readArrows(architecture: string): Arrows {
  const rows = rowsOf(architecture, "Contents");
  const folderOf = (name: string) =>
    rows.find(([folder = ""]) => posix.basename(folder) === name)?.[0] ?? name;
  return new Map(
    rows.map(([folder = "", , imports = ""]) => [
      folder,
      (imports.match(/\w+/g) ?? []).map(folderOf),
    ]),
  );
}

/** Reads the table of parts in ARCHITECTURE.md. */
export function readLayers(architecture: string): Layers {
  const layers = new Map<string, string[][]>();
  let current = "";
  for (const [folder, parts = ""] of rowsOf(architecture, "Part")) {
    current = folder || current;
    layers.set(current, [...(layers.get(current) ?? []), parts.split(", ")]);
  }
  return layers;
}

function locate(path: string, folders: Iterable<string>) {
  const folder = [...folders].find((one) => path.startsWith(`src/${one}/`));
  if (folder === undefined) return undefined;
  const [part = ""] = /^[^/]+\/?/.exec(path.slice(`src/${folder}/`.length)) ?? [];
  return { folder, part };
}

/** Returns the relative imports of a file, even those of types, with their targets. */
function ownImports({ path, imports }: SourceFile) {
  return imports
    .filter(({ specifier }) => specifier.startsWith("."))
    .map((one) => ({ ...one, target: posix.join(posix.dirname(path), one.specifier) }));
}

/** Compares the table of folders with the real imports. A folder may import only earlier rows. */
export function findArrowViolations(files: readonly SourceFile[], arrows: Arrows): Violation[] {
  const found: Violation[] = [];
  const used = new Set<string>();
  for (const file of files) {
    const { path } = file;
    if (!isProduct(path) || path === "src/index.ts") continue;
    const own = locate(path, arrows.keys())?.folder;
    if (own === undefined) {
      found.push({ path, line: 1, message: "is in a folder that ARCHITECTURE.md does not list" });
      continue;
    }
    for (const { specifier, line, target } of ownImports(file)) {
      const other = locate(target, arrows.keys())?.folder ?? "";
      used.add(`${own} ${other}`);
      if ([own, BASE, ...arrows.get(own)!].includes(other)) continue;
      const message = `imports ${specifier}, which ARCHITECTURE.md does not allow for ${own}`;
      found.push({ path, line, message });
    }
  }
  const order = [...arrows.keys()];
  for (const [folder, imports] of arrows) {
    for (const other of imports) {
      const report = (message: string) => found.push({ path: "ARCHITECTURE.md", line: 1, message });
      if (!used.has(`${folder} ${other}`)) report(`${folder} does not import ${other}`);
      if (order.indexOf(other) > order.indexOf(folder)) report(`${folder} is above ${other}`);
    }
  }
  return found;
}

/** Finds imports, even of types, from a part that is not in a lower layer, and unlisted parts. */
export function findLayerViolations(file: SourceFile, table: Layers): Violation[] {
  const { path } = file;
  const own = locate(path, table.keys());
  if (own === undefined || !isProduct(path) || own.part === "index.ts") return [];
  const layers = table.get(own.folder)!;
  const listedAs = (part: string): string =>
    part.endsWith("/") || layers.flat().includes(part) ? part : TOP_LEVEL;
  const rowOf = (part: string): number => layers.findIndex((row) => row.includes(listedAs(part)));
  if (rowOf(own.part) < 0)
    return [{ path, line: 1, message: "is in a folder that ARCHITECTURE.md does not list" }];
  return ownImports(file).flatMap(({ specifier, line, target }) => {
    const part = locate(target, [own.folder])?.part;
    if (part === undefined) return [];
    const isAllowed = listedAs(part) === listedAs(own.part) || rowOf(part) > rowOf(own.part);
    if (isAllowed && part !== "index.ts") return [];
    const message = `imports ${specifier}, which is not in a later row of ARCHITECTURE.md`;
    return [{ path, line, message }];
  });
}

/** Returns the listed folders and files that do not exist. */
export function findStaleLayers(table: Layers, exists: (path: string) => boolean): string[] {
  return [...table].flatMap(([folder, layers]) =>
    layers
      .flat()
      .filter((part) => part !== TOP_LEVEL)
      .map((part) => `src/${folder}/${part}`)
      .filter((path) => !exists(path)),
  );
}

const offline = /^src\/(?:client\/api|member\/node|coordination|jobs|simulator)\//;
const network = /^node:(?:net|tls)$|\/rpc\/(?:client|server|http2)\//;

/** Keeps sockets out of code that is simulated. */
export function findNetworkImports({ path, imports }: SourceFile): Violation[] {
  if (!isProduct(path) || !offline.test(path)) return [];
  return imports
    .filter(({ specifier }) => network.test(specifier))
    .map(({ specifier, line }) => ({ path, line, message: `may not import ${specifier}` }));
}

/** The only libraries of the folders that are deliberately kept lean. */
const LIBRARIES: Readonly<Record<string, readonly string[]>> = {
  base: [],
  raft: [],
  "wire/codec": [],
  "store/kv": ["sorted-btree"],
};

/** Finds libraries in the lean folders, and imports of our own package by its name. */
export function findForbiddenLibraries({ path, imports }: SourceFile): Violation[] {
  if (!isProduct(path)) return [];
  const allowed = LIBRARIES[locate(path, Object.keys(LIBRARIES))?.folder ?? ""];
  return imports
    .filter(({ specifier }) => !/^(?:\.|node:)/.test(specifier))
    .filter(
      ({ specifier }) => /^d-engine\b/.test(specifier) || allowed?.includes(specifier) === false,
    )
    .map(({ specifier, line }) => ({ path, line, message: `may not import ${specifier}` }));
}
