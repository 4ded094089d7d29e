import { defineConfig } from "vitest/config";
import { compiledModules, fromCompiled } from "./tools/checks/compiled-sources.ts";
import { failedTests } from "./tools/checks/failed-tests.ts";
import { LongestFirst } from "./tools/checks/longest-first.ts";
import { SlowBuilds } from "./tools/checks/slow-builds.ts";
import { GROUPS, PRODUCT_TESTS } from "./tools/checks/test-groups.ts";

// Tests import workspace packages from source, so a stale build is never tested.
const conditions = ["d-engine-source", "node", "import", "default"];
const fromSource = {
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  oxc: { include: /\.[cm]?ts$/ },
};

/** Workers apply the conditions to `require` too, and `pg` fails to load under "import". */
function forRequire({ resolve }: { resolve: { conditions: string[] } }) {
  return { ssr: { resolve: { conditions: resolve.conditions.filter((one) => one !== "import") } } };
}

const setupFiles = [
  "tools/checks/isolate-tests.ts",
  "tools/checks/equal-bytes.ts",
  "tools/checks/seed-properties.ts",
];
/** Node.js loads the shipped build itself, without a transform. */
const shipped = /\/lib\/.*\.cjs$/;
const shared = {
  setupFiles: [...setupFiles, "tools/harness/test-environment.ts"] as string[],
  pool: "forks",
  testTimeout: 60_000,
  // Poll long enough for a busy machine.
  expect: { poll: { timeout: 15_000 } },
  hookTimeout: 120_000,
  // Tests keep no state in modules, so each worker can load them once.
  isolate: false,
  server: { deps: { external: [shipped, compiledModules] as RegExp[] } },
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
    setupFiles,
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

const groups = Object.entries({ unit: ["**/*.test.ts"], ...GROUPS });
const ignored = ["**/node_modules/**", "**/dist/**", ".tmp/**", ".chaos/**"];

/**
 * The npm scripts build first, and pass a mode. `compiled` loads that build, which saves much of the CPU
 * time. So does `quick`, the mode of `npm test`, which takes only some files of `processes`.
 */
export default defineConfig(({ mode }) => {
  const isBuilt = mode === "compiled" || mode === "quick";
  const slowBuilds = isBuilt ? new SlowBuilds() : undefined;
  return {
    test: {
      reporters: ["default", failedTests, ...(slowBuilds ? [slowBuilds] : [])],
      globalSetup: isBuilt ? ["tools/checks/code-cache/global-setup.ts"] : [],
      sequence: { sequencer: LongestFirst },
      projects: groups.map(([name, include], at) => ({
        ...fromSource,
        ...(isBuilt && fromCompiled),
        ...(name === "interop" && forRequire(isBuilt ? fromCompiled : fromSource)),
        test: {
          ...shared,
          ...settings[name as keyof typeof settings],
          name,
          include: mode === "quick" && name === "processes" ? PRODUCT_TESTS : include,
          exclude: [
            ...ignored,
            ...groups.slice(at + 1).flatMap(([, later]) => later),
            ...(slowBuilds?.leftOut ?? []),
            // `.ci/run` sets this if `npm test` has just passed them.
            ...(process.env.WITHOUT_PRODUCT_TESTS ? PRODUCT_TESTS : []),
          ],
          sequence: { groupOrder: at },
        },
      })),
    },
  };
});
