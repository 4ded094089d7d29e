import { lineAt, type SourceFile, type Violation } from "./source.ts";

/** Besides the harness: the build, and checks that run installed packages or earlier releases. */
const mayNameCommand =
  /^tools\/(?:harness|build|checks\/(?:compatibility|packages|platforms|readme|tidy))\b/;

/** Finds launchers outside the harness, which tend to start another build than users get. */
export function findStrayLaunchers(file: SourceFile): Violation[] {
  if (mayNameCommand.test(file.path)) return [];
  return find(
    file,
    /\b(?:d-engine\.js|cli\.cjs)["`]|\bCLI,\s*"start"/g,
    "starts d-engine by itself: use NodeProcess from @d-engine/harness",
  );
}

/** The decoder fuzzers and the step counts of `bench/scale` need the packages' internals. */
const runsShippedBuild = /^(?:tools\/faults\/(?!fuzz\/|mutate\/)|bench\/(?!scale\/))/;
const workerScript = /^packages\/d-engine\/test\/.*\.mjs$/;

/** Finds imports that load the workspace's copy of something that `lib/` exports. */
export function findWorkspaceImports(file: SourceFile): Violation[] {
  // Inside its own package, `d-engine` resolves to the workspace.
  if (workerScript.test(file.path)) {
    return find(file, /from "@?d-engine\b/g, "imports the workspace build: import from lib/");
  }
  if (!runsShippedBuild.test(file.path)) return [];
  return find(
    file,
    /from "@d-engine\/(?:client|coordination|jobs|adapters[^"]*)"|EngineError\b[^}]*\} from "@d-engine\/core"/g,
    "imports the workspace build: import from d-engine, d-engine/client and so on",
  );
}

/** Any of these would make `d-engine` resolve to the workspace instead of the root's `lib/`. */
export const SHADOWING_MANIFESTS = [
  "bench",
  "tools",
  "tools/faults",
  "tools/faults/applications",
  "tools/faults/chaos",
  "tools/faults/crash-test",
].map((folder) => `${folder}/package.json`);

function find({ path, text }: SourceFile, pattern: RegExp, message: string): Violation[] {
  return [...text.matchAll(pattern)].map(({ index }) => ({
    path,
    line: lineAt(text, index),
    message,
  }));
}
