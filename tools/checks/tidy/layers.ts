import { ARROWS, resolveImport } from "./import-rules.js";
import { lineAt, matches, type SourceFile, type Violation } from "./source.js";

/**
 * The folders of a package, lowest layer first. A file may import, even as a type, only from its
 * own folder and from lower layers. `""` stands for the files at the top of `src`.
 */
export const LAYERS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  rpc: [[""], ["http2"], ["client", "server"]],
  client: [["api"], ["protocol"], ["connections"], ["routing"], ["remote"], ["legacy"]],
  backup: [["format"], ["targets"], ["catalog"], ["upload", "restore"]],
  node: [
    ["driver"],
    ["watch"],
    ["kv-node"],
    ["streams"],
    ["members"],
    ["clients", "joining", "services"],
  ],
};

const entryPoint = /^packages\/[\w-]+\/src\/(?:index|internal|legacy|http2)\.ts$/;
const testCode = /\.test\.ts$|\/testing\//;

function locate(path: string): { readonly name: string; readonly folder: string } | undefined {
  const [, name, folder = ""] = /^packages\/([\w-]+)\/src\/(?:([\w-]+)\/)?/.exec(path) ?? [];
  return name === undefined ? undefined : { name, folder };
}

/** Finds imports that violate `LAYERS`, and folders that it does not list. */
export function findLayerViolations(file: SourceFile, paths: ReadonlySet<string>): Violation[] {
  const { path } = file;
  const own = locate(path);
  const layers = own && LAYERS[own.name];
  if (own === undefined || layers === undefined || testCode.test(path) || entryPoint.test(path))
    return [];
  const layerOf = (folder: string): number => layers.findIndex((layer) => layer.includes(folder));
  if (layerOf(own.folder) < 0)
    return [{ path, line: 1, message: "is in a folder that LAYERS does not list" }];
  return file.imports.flatMap(({ specifier, line }) => {
    const target = resolveImport(path, specifier, paths);
    const folder = target && locate(target)?.folder;
    if (target === undefined || folder === undefined) return [];
    const isLower = layerOf(folder) < layerOf(own.folder);
    if (!entryPoint.test(target) && (folder === own.folder || isLower)) return [];
    return [{ path, line, message: `imports ${specifier}, which is not in a lower layer` }];
  });
}

const offline = /^packages\/(?:client\/src\/api|(?:node|coordination|jobs|simulator)\/src)\//;
const network = /^(?:node:(?:net|tls)|@d-engine\/rpc\/http2)$/;

/** Keeps sockets out of code that is simulated, and the gRPC library out of everything but `legacy`. */
export function findNetworkImports({ path, imports }: SourceFile): Violation[] {
  if (locate(path) === undefined || testCode.test(path)) return [];
  const isLegacy = path.startsWith("packages/client/src/legacy/");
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
