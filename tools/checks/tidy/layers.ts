import { ARROWS, resolveImport } from "./import-rules.ts";
import { lineAt, matches, type SourceFile, type Violation } from "./source.ts";

/**
 * The parts of each package, highest layer first. A part is a folder such as `wire/`, a file at the
 * top of `src`, or `TOP_LEVEL` for the files there that have no row of their own.
 */
export type Layers = ReadonlyMap<string, readonly (readonly string[])[]>;

const TOP_LEVEL = "top level";

const entryPoint = /^packages\/[\w-]+\/src\/(?:index|internal|legacy|http2)\.ts$/;
const testCode = /\.test\.ts$|\/testing\//;

function locate(path: string): { readonly name: string; readonly part: string } | undefined {
  const [, name, part = ""] = /^packages\/([\w-]+)\/src\/([^/]+\/?)/.exec(path) ?? [];
  return name === undefined ? undefined : { name, part };
}

/** Reads the table of folders in ARCHITECTURE.md. */
export function readLayers(architecture: string): Layers {
  const [, rows = ""] = /^\| Package \| Folder .*\n.*\n((?:\|.*\n)+)/m.exec(architecture) ?? [];
  const layers = new Map<string, string[][]>();
  let current = "";
  for (const row of rows.replaceAll("`", "").trimEnd().split("\n")) {
    const [, name, parts = ""] = row.split("|").map((cell) => cell.trim());
    current = name || current;
    layers.set(current, [...(layers.get(current) ?? []), parts.split(", ")]);
  }
  return layers;
}

/** Finds imports, even of types, from a part that is not in a lower layer, and unlisted parts. */
export function findLayerViolations(
  { path, imports }: SourceFile,
  paths: ReadonlySet<string>,
  table: Layers,
): Violation[] {
  const own = locate(path);
  const layers = own && table.get(own.name);
  if (own === undefined || layers === undefined || testCode.test(path) || entryPoint.test(path))
    return [];
  const listedAs = (part: string): string =>
    part.endsWith("/") || layers.flat().includes(part) ? part : TOP_LEVEL;
  const rowOf = (part: string): number => layers.findIndex((row) => row.includes(listedAs(part)));
  if (rowOf(own.part) < 0)
    return [{ path, line: 1, message: "is in a folder that ARCHITECTURE.md does not list" }];
  return imports.flatMap(({ specifier, line }) => {
    const target = resolveImport(path, specifier, paths);
    const part = target && locate(target)?.part;
    if (target === undefined || part === undefined) return [];
    const isAllowed = listedAs(part) === listedAs(own.part) || rowOf(part) > rowOf(own.part);
    if (isAllowed && !entryPoint.test(target)) return [];
    const message = `imports ${specifier}, which is not in a later row of ARCHITECTURE.md`;
    return [{ path, line, message }];
  });
}

/** Returns the listed folders and files that do not exist. */
export function findStaleLayers(table: Layers, exists: (path: string) => boolean): string[] {
  return [...table].flatMap(([name, layers]) =>
    layers
      .flat()
      .filter((part) => part !== TOP_LEVEL)
      .map((part) => `packages/${name}/src/${part}`)
      .filter((path) => !exists(path)),
  );
}

const offline = /^packages\/(?:client\/src\/api|(?:node|coordination|jobs|simulator)\/src)\//;
const network = /^(?:node:(?:net|tls)|@d-engine\/rpc\/http2)$/;

/** Keeps sockets out of code that is simulated, and the gRPC library out of everything but `legacy`. */
export function findNetworkImports({ path, imports }: SourceFile): Violation[] {
  if (locate(path) === undefined || testCode.test(path)) return [];
  const isLegacy = path.startsWith("src/client/legacy/");
  return imports
    .filter(({ specifier, typeOnly }) =>
      specifier.startsWith("@grpc/")
        ? !(isLegacy && typeOnly)
        : offline.test(path) && network.test(specifier),
    )
    .map(({ specifier, line }) => ({ path, line, message: `may not import ${specifier}` }));
}

const legacy = /^packages\/[\w-]+\/src\/legacy(?:\.ts$|\/)/;
const mainEntry = /^packages\/[\w-]+\/src\/index\.ts$/;

/**
 * Keeps what exists only for old programs in a package's `legacy` file or folder. Only the main entry
 * point and tests may import that, and the entry point has no deprecated names of its own.
 */
export function findLegacyLeaks(file: SourceFile, paths: ReadonlySet<string>): Violation[] {
  const { path, imports } = file;
  if (mainEntry.test(path)) {
    return matches(file, "comments", /@deprecated/g, () => "move the deprecated name to legacy");
  }
  if (legacy.test(path) || /\.test\.ts$|^packages\/[\w-]+\/test\//.test(path)) return [];
  return imports
    .filter(({ specifier }) => legacy.test(resolveImport(path, specifier, paths) ?? ""))
    .map(({ specifier, line }) => ({
      path,
      line,
      message: `imports ${specifier}, which is only for programs of earlier releases`,
    }));
}

/** Returns the names that an index exports as `@deprecated`. */
export function deprecatedExports(index: SourceFile): Set<string> {
  const marked = /@deprecated[^/]*\/\s*(?:type )?(?:\w+ as )?(\w+)/g;
  return new Set([...index.text.matchAll(marked)].map(([, name = ""]) => name));
}

/** Finds imports of `deprecated` names from the client's public entry point. */
export function findDeprecatedImports(
  file: SourceFile,
  deprecated: ReadonlySet<string>,
): Violation[] {
  if (locate(file.path) === undefined) return [];
  return [...file.text.matchAll(/\{([^{}]*)\} from "@d-engine\/client"/g)].flatMap(
    ({ 1: names = "", index }) =>
      (names.match(/\w+/g) ?? [])
        .filter((name) => deprecated.has(name))
        .map((name) => ({
          path: file.path,
          line: lineAt(file.text, index),
          message: `imports ${name}: use @d-engine/client/internal or @d-engine/rpc`,
        })),
  );
}

/** Compares the table of packages in ARCHITECTURE.md with the packages that each one imports. */
export function findMapMismatches(architecture: string, files: readonly SourceFile[]): Violation[] {
  return Object.keys(ARROWS).flatMap((name) => {
    const imported = files
      .filter(({ path }) => locate(path)?.name === name && !path.endsWith(".test.ts"))
      .flatMap(({ imports }) =>
        imports.map(({ specifier }) => /^@d-engine\/(\w+)/.exec(specifier)?.[1]),
      );
    const actual = [...new Set(imported)]
      .filter((other) => other !== undefined && other !== name)
      .sort()
      .join(", ");
    const row = new RegExp(`^\\| \`${name}\` +\\|[^|]*\\|([^|]*)\\|$`, "m").exec(architecture);
    if (row !== null && (row[1]?.match(/[a-z]+/g) ?? []).sort().join(", ") === actual) return [];
    const line = lineAt(architecture, row?.index ?? 0);
    return [{ path: "ARCHITECTURE.md", line, message: `${name} imports ${actual || "nothing"}` }];
  });
}
