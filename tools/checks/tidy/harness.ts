import { lineAt, type SourceFile, type Violation } from "./source.ts";

/** Besides the harness: the build, and checks that run installed packages or earlier releases. */
const mayNameCommand =
  /^tools\/(?:harness|build|checks\/(?:compatibility|packages|platforms|readme|tidy))\b/;

/** Finds launchers outside the harness, which tend to start another build than users get. */
export function findStrayLaunchers(file: SourceFile): Violation[] {
  if (mayNameCommand.test(file.path)) return [];
  return find(
    file,
    /\bcli\.cjs["`]|\bCLI,\s*"start"/g,
    "starts d-engine by itself: use NodeProcess from tools/harness",
  );
}

/** The decoder fuzzers and the step counts of `bench/scale` need the internals. */
const runsShippedBuild = /^(?:tools\/faults\/(?!fuzz\/|mutate\/)|bench\/(?!scale\/))/;

/** Finds imports that load the source of something that `lib/` exports. */
export function findSourceImports(file: SourceFile): Violation[] {
  if (!runsShippedBuild.test(file.path) && !/^test\/host\/.*\.mjs$/.test(file.path)) return [];
  return find(
    file,
    /^import (?!type )[^;]*\/src\/(?:(?:client|coordination|jobs|adapters\/[^/]+)\/)?index\.ts"|EngineError\b[^}]*\} from "[./]*src\/base\/errors\.ts"/gm,
    "imports the source: import from d-engine, d-engine/client and so on",
  );
}

function find({ path, text }: SourceFile, pattern: RegExp, message: string): Violation[] {
  return [...text.matchAll(pattern)].map(({ index }) => ({
    path,
    line: lineAt(text, index),
    message,
  }));
}
