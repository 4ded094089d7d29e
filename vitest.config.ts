import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { failedTests } from "./tools/checks/failed-tests.ts";
import { LongestFirst } from "./tools/checks/longest-first.ts";
import { SlowBuilds } from "./tools/checks/slow-builds.ts";
import { GROUPS, listTests } from "./tools/checks/test-groups.ts";

const root = import.meta.dirname.replaceAll("\\", "/");

// Keeps each source file without its types, for all workers and the programs that they start.
process.env.NODE_COMPILE_CACHE ??= join(root, ".tmp", "compile-cache");

const shipped = /\/lib\/.*\.cjs$/;
const source = new RegExp(`^${RegExp.escape(root)}/src/.*(?<!\\.test)\\.ts$`);

const setupFiles = [
  "tools/checks/isolate-tests.ts",
  "tools/checks/equal-bytes.ts",
  "tools/checks/seed-properties.ts",
];
const shared = {
  setupFiles: [...setupFiles, "tools/harness/test-environment.ts"] as string[],
  globalSetup: ["tools/checks/code-cache/global-setup.ts"] as string[],
  pool: "forks",
  testTimeout: 60_000,
  // Poll long enough for a busy machine.
  expect: { poll: { timeout: 15_000 } },
  hookTimeout: 120_000,
  // Tests keep no state in modules, so each worker can load them once.
  isolate: false,
  // These tests often wait, but a node that is starved for an election timeout loses leadership.
  maxWorkers: 3,
  maxConcurrency: 3,
} as const;

/** With every core busy, V8's background threads only take time from the other workers. */
const execArgv = [
  "--max-semi-space-size=64",
  "--single-threaded-gc",
  "--max-inlined-bytecode-size-cumulative=200",
];

const settings = {
  unit: {
    setupFiles: [...setupFiles, "tools/checks/unit-needs.ts"],
    globalSetup: [],
    // The default is one less than the CPU count, which wastes half of a two-core machine.
    maxWorkers: "100%",
    maxConcurrency: 5,
    execArgv,
  },
  processes: {},
  interop: {},
  // Some of these measure memory, or need a process in which no earlier file has opened a port.
  long: { isolate: true, maxWorkers: 2, maxConcurrency: 2, testTimeout: 300_000, execArgv },
};

/**
 * The npm scripts pass a mode. `group` leaves out the slow builds whose paths are unchanged. So does
 * `quick`, the mode of `npm test`, which takes only some files of `processes`.
 */
export default defineConfig(({ mode }) => {
  const slowBuilds = mode === "group" || mode === "quick" ? new SlowBuilds() : undefined;
  const tests = listTests().filter(({ path, isQuick }) => {
    if (slowBuilds?.leftOut.includes(path)) return false;
    // `.ci/run` sets this if `npm test` has just passed them.
    return isQuick ? !process.env.WITHOUT_QUICK_TESTS : mode !== "quick";
  });
  // Node.js loads these itself, because vitest would turn every use of an import into a call. Its
  // coverage is right only for the modules that it has loaded.
  const external = mode === "coverage" ? [shipped] : [shipped, source];
  return {
    test: {
      reporters: ["default", failedTests, ...(slowBuilds ? [slowBuilds] : [])],
      sequence: { sequencer: LongestFirst },
      projects: GROUPS.map((name, at) => ({
        test: {
          ...shared,
          ...settings[name],
          name,
          server: { deps: { external } },
          include: tests.filter(({ group }) => group === name).map(({ path }) => path),
          sequence: { groupOrder: at },
        },
      })),
    },
  };
});
