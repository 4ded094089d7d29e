import { globSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";

export const root = join(import.meta.dirname, "..", "..", "..");
export const lib = join(root, "lib");
/** Written last, so its presence marks complete code. */
export const NOTICES = join(lib, "licences-of-others.txt");
/** The compiler's declarations, one file for each source file. */
export const DECLARATIONS = join(root, ".tmp", "declarations");

/** The source under `src/` of each entry point that users import, by its name in `lib/`. */
export const ENTRIES = {
  index: "index.ts",
  client: "client/index.ts",
  coordination: "coordination/index.ts",
  jobs: "jobs/index.ts",
  console: "host/console.ts",
  framework: "framework/index.ts",
  testing: "testing/index.ts",
  ...Object.fromEntries(
    globSync("adapters/*/index.ts", { cwd: join(root, "src") })
      .map((path) => basename(dirname(path)))
      .sort()
      .map((name) => [`adapters/${name}`, `adapters/${name}/index.ts`]),
  ),
};

/** The programs that run in a process or thread of their own. */
export const PROGRAMS = {
  cli: "cli/main.ts",
  "engine-worker": "host/thread/engine-worker.ts",
  "job-runner": "jobs/worker/isolated/inside/job-runner.ts",
  "tree-guard": "cli/held/tree-guard.ts",
};

/**
 * Whether an output is missing, or older than the source, the build or the libraries.
 * @param {string} output
 */
export function isStale(output) {
  const madeMs = statSync(output, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const inputs = ["src/**/*.*", "tools/build/one-package/*", "package.json", "package-lock.json"];
  return globSync(inputs, { cwd: root }).some(
    (path) => !path.endsWith(".test.ts") && statSync(join(root, path)).mtimeMs > madeMs,
  );
}
