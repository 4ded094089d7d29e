import { posix } from "node:path";
import { type ImportStatement, matches, type SourceFile, type Violation } from "./source.ts";

/** The package.json fields that the rules need. */
export interface Manifest {
  /** The folder name in `packages/`. */
  readonly folder: string;
  readonly name: string;
  readonly dependencies: readonly string[];
}

/**
 * The workspace packages that each package may import. Adding one is a design decision: update
 * ARCHITECTURE.md first.
 */
export const ARROWS: Readonly<Record<string, readonly string[]>> = {
  proto: [],
  core: [],
  codec: ["core"],
  kv: ["core", "codec"],
  // The only package that knows which operating system it runs on.
  platform: ["core"],
  storage: ["core", "codec", "platform"],
  // gRPC over HTTP/2. It knows nothing about Raft or keys.
  rpc: ["core", "proto", "platform"],
  client: ["core", "codec", "platform", "proto", "rpc"],
  // Recipes use core's clock and errors.
  coordination: ["core", "client"],
  jobs: ["core", "client", "coordination"],
  // Adapters receive a client and never start an engine.
  adapters: ["core", "client", "coordination", "jobs"],
  // A cluster member that uses no sockets, files or clocks, so that the simulator can run it.
  node: ["core", "codec", "kv", "proto", "rpc", "client"],
  // The etcd API on top of a node. It opens no sockets.
  etcd: ["core", "codec", "kv", "proto", "rpc", "client", "node"],
  // Backups reach a running node only through `BackedUpNode`.
  backup: ["core", "codec", "kv", "platform", "storage", "client", "node"],
  server: [
    "core",
    "codec",
    "kv",
    "platform",
    "storage",
    "proto",
    "rpc",
    "client",
    "node",
    "backup",
  ],
  // The console knows the recipes' key layout, which the server must not.
  console: ["core", "codec", "kv", "rpc", "client", "coordination", "jobs", "adapters", "server"],
  // Core's ids, errors and interfaces are public API. This package re-exports everything that users
  // need, such as `d-engine/testing`.
  "d-engine": [
    "core",
    "platform",
    "rpc",
    "etcd",
    "backup",
    "server",
    "console",
    "client",
    "coordination",
    "jobs",
    "adapters",
    "testing",
  ],
  simulator: ["core", "codec", "kv", "storage", "rpc", "client", "node"],
  // Users implement core's interfaces and see its errors.
  testing: ["core", "simulator", "client"],
};

/** The only third-party dependencies allowed in the packages that are deliberately kept lean. */
const thirdPartyAllowed: Readonly<Record<string, readonly string[]>> = {
  core: [],
  codec: [],
  kv: ["sorted-btree"],
};

/**
 * Dependencies of exported test suites. They are optional peers, so users need not install them.
 */
const testDependencies: ReadonlySet<string> = new Set(["vitest", "fast-check"]);

/** Finds imports that `ARROWS` forbids or that the package's manifest does not declare. */
export function findForbiddenImports(
  file: SourceFile,
  manifests: readonly Manifest[],
): Violation[] {
  const manifest = manifests.find(({ folder }) => file.path.startsWith(`packages/${folder}/src/`));
  if (manifest === undefined || file.path.endsWith(".test.ts")) return [];
  const inTesting = file.path.includes("/testing/");
  return file.imports.flatMap((statement) => {
    const { specifier, line } = statement;
    if (/^(?:\.|#|node:|\/)/.test(specifier)) return [];
    const name = packageName(specifier);
    if (inTesting && testDependencies.has(name)) return [];
    const problem = forbidden(manifest, manifests, name, specifier);
    return problem === undefined ? [] : [{ path: file.path, line, message: problem }];
  });
}

function forbidden(
  manifest: Manifest,
  manifests: readonly Manifest[],
  name: string,
  specifier: string,
): string | undefined {
  if (name === manifest.name) return `imports ${specifier}, its own package, by name`;
  const target = manifests.find((other) => other.name === name);
  if (target !== undefined) {
    if (!ARROWS[manifest.folder]?.includes(target.folder)) {
      return `imports ${specifier}: ARROWS does not allow ${manifest.folder} to import ${target.folder}`;
    }
  }
  if (!manifest.dependencies.includes(name)) {
    return `imports ${name}, which packages/${manifest.folder}/package.json does not declare`;
  }
  return undefined;
}

/** Finds declared dependencies that the package may not import. */
export function findForbiddenDependencies(
  manifest: Manifest,
  manifests: readonly Manifest[],
): Violation[] {
  const path = `packages/${manifest.folder}/package.json`;
  const arrows = ARROWS[manifest.folder];
  if (arrows === undefined) return [{ path, line: 1, message: "is not listed in ARROWS" }];
  return manifest.dependencies.flatMap((name) => {
    if (testDependencies.has(name)) return [];
    const folder = manifests.find((other) => other.name === name)?.folder;
    const allowed = folder === undefined ? thirdPartyAllowed[manifest.folder] : arrows;
    if (allowed === undefined || allowed.includes(folder ?? name)) return [];
    return [{ path, line: 1, message: `depends on ${name}, which is not allowed` }];
  });
}

/** Returns `@scope/name` for `@scope/name/deep`. */
function packageName(specifier: string): string {
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}

/** Resolves a relative import to its source file, mapping `.js` to `.ts` and `dist` to `src`. */
export function resolveImport(
  from: string,
  specifier: string,
  paths: ReadonlySet<string>,
): string | undefined {
  if (!specifier.startsWith(".")) return undefined;
  const target = posix.join(posix.dirname(from), specifier);
  const source = target.replace(/\.js$/, ".ts");
  return [target, source, source.replace("/dist/", "/src/")].find((path) => paths.has(path));
}

/** Finds files that are neither imported nor an entry point. */
export function findUnusedFiles(
  files: readonly SourceFile[],
  entryPoints: ReadonlySet<string>,
): Violation[] {
  const imported = new Set([...importGraph(files, () => true).values()].flat());
  return files
    .filter(({ path }) => !imported.has(path) && !entryPoints.has(path))
    .filter(({ path }) => !/\.(?:test|d)\.ts$/.test(path))
    .map(({ path }) => ({ path, line: 1, message: "is never imported" }));
}

/**
 * Reports each import cycle once, at its alphabetically first file. Type-only imports are ignored,
 * because they are erased at runtime.
 */
export function findCycles(files: readonly SourceFile[]): Violation[] {
  const graph = importGraph(files, ({ typeOnly }) => !typeOnly);
  const state = new Map<string, "open" | "done">();
  const found: Violation[] = [];
  const visit = (path: string, trail: readonly string[]) => {
    if (state.get(path) === "done") return;
    if (state.get(path) === "open") {
      const cycle = trail.slice(trail.indexOf(path));
      found.push({ path, line: 1, message: `is in a cycle: ${[...cycle, path].join(" -> ")}` });
      return;
    }
    state.set(path, "open");
    for (const next of graph.get(path) ?? []) visit(next, [...trail, path]);
    state.set(path, "done");
  };
  for (const path of [...graph.keys()].sort()) visit(path, []);
  return found;
}

function importGraph(
  files: readonly SourceFile[],
  counts: (statement: ImportStatement) => boolean,
): Map<string, readonly string[]> {
  const paths = new Set(files.map(({ path }) => path));
  const targets = (path: string, imports: readonly ImportStatement[]) =>
    imports.filter(counts).flatMap(({ specifier }) => resolveImport(path, specifier, paths) ?? []);
  return new Map(files.map(({ path, imports }) => [path, targets(path, imports)]));
}

/** Finds a second implementation of the client. A new way to the store is a `Backend`. */
export function findSecondClients(file: SourceFile): Violation[] {
  if (file.path === "src/client/api/kv/backend-client.ts") return [];
  const advice = "only BackendClient extends EncodingClient; write a Backend instead";
  return matches(file, "code", /\bextends\s+EncodingClient\b/g, () => advice);
}
