import { posix } from "node:path";
import { type ImportStatement, matches, type SourceFile, type Violation } from "./source.ts";

/** Resolves a relative import to its file. */
export function resolveImport(
  from: string,
  specifier: string,
  paths: ReadonlySet<string>,
): string | undefined {
  const target = posix.join(posix.dirname(from), specifier);
  return specifier.startsWith(".") && paths.has(target) ? target : undefined;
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
