import { defineConfig } from "vitest/config";
import { compiledModules, fromCompiled } from "./tools/checks/compiled-sources.js";
import { failedTests } from "./tools/checks/failed-tests.js";
import { LongestFirst } from "./tools/checks/longest-first.js";
import { RESTING_FILES } from "./tools/checks/taking-turns.js";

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
const exclude = ["**/node_modules/**", "**/dist/**", ".tmp/**", ".chaos/**"];

/**
 * Groups that run only a few files at a time, because a node starved of CPU for an election
 * timeout loses leadership. All other files, including new ones, belong to `in-process`. `npm test`
 * runs `in-process` and `walk`; each other group has a script, such as `test:nodes`.
 */
const oneByOne = {
  /** Compatibility with released data, programs and output, plus one multi-process cluster. */
  walk: [
    "tools/checks/compatibility/{stored-data,programs}/!(later-releases|earlier-releases|interrupted-conversion).test.ts",
    "tools/checks/compatibility/surface/nodes.test.ts",
    "examples/three-nodes.test.ts",
  ],
  /** Nodes and clients that use real sockets, processes or timeouts, and the slow repair tests. */
  nodes: [
    "packages/{rpc,client,backup,server,d-engine}/test/**/*.test.ts",
    "packages/server/src/repair/{data-repair,page-repair,start-agreement}.test.ts",
    "packages/etcd/test/*like-etcd.test.ts",
    "packages/storage/src/repair/directory-repair.test.ts",
    "packages/backup/src/upload/{continuous-backup,retention,start-mistakes}.test.ts",
    "packages/adapters/src/bullmq/limits.test.ts",
    "tools/build/{npm-start,ensure-built}.test.ts",
  ],
  /**
   * User-facing material, run as published: docs, examples, packages and other languages' clients.
   */
  docs: [
    "tools/checks/{interop,packages}/**/!(dbos).test.ts",
    "tools/checks/readme{,-servers}.test.ts",
    "tools/checks/compatibility/programs/earlier-releases.test.ts",
    "tools/checks/compatibility/stored-data/{later-releases,interrupted-conversion}.test.ts",
    "tools/build/one-package/footprint.test.ts",
    "tools/faults/test-gaps/commands.test.ts",
    "tools/checks/compatibility/shared-directory/*.test.ts",
    "tools/checks/compatibility/surface/single-node.test.ts",
    "tools/checks/compatibility/types/all-releases.test.ts",
    "examples/!(three-nodes).test.ts",
    "examples/*/**/*.test.ts",
  ],
  /** The comparison with DBOS, which `test:docs` runs. It needs `forRequire`. */
  dbos: ["tools/checks/interop/dbos.test.ts"],
  /**
   * Long runs on a simulated clock. CI gives them only the CPU time that other groups leave, so
   * they must not depend on real time or set a short timeout.
   */
  simulations: [
    "packages/simulator/src/{run-plan,after-loss}.test.ts",
    "packages/simulator/src/scenarios/{disks,members,turns,moves,reads,copies}.test.ts",
    "packages/core/test/membership/joint-crashes.test.ts",
    "packages/node/src/driver/checkpoints/random-writes.test.ts",
    "packages/simulator/src/checkers/linearizability.test.ts",
    "packages/simulator/src/scenarios/{checkpoints,elections,lifetimes,replacement,snapshots,votes}.test.ts",
    "packages/d-engine/src/{shared/handover,transact-simulation}.test.ts",
    "packages/jobs/test/{faults,feature-faults,generated/handlers,generated/output}.test.ts",
  ],
  /** The packed product on Windows under Wine, on Bun and on Deno. */
  platforms: ["tools/checks/platforms/*.test.ts"],
  /** Clusters under faults that mostly wait. */
  "faults-waiting": ["tools/faults/chaos/{directories,disks,pods}/*.test.ts"],
  /** Faults and measurements that keep a core busy, but assume nothing about timing. */
  "faults-busy": [
    "tools/faults/{fuzz/hostile,fuzz/live,chaos/ownership,chaos/versions}/**/*.test.ts",
    "tools/faults/chaos/scenarios/backups.test.ts",
    "tools/faults/crash-test/crash-test.test.ts",
    "tools/faults/model/model.test.ts",
    "tools/faults/fuzz/fuzz.test.ts",
    "packages/etcd/src/snapshot/etcd-file.test.ts",
    "packages/etcd/src/import/damaged-file.test.ts",
    "packages/backup/src/operator-model.test.ts",
    "packages/kv/test/damage-model.test.ts",
    "packages/testing/src/simulate.test.ts",
    "bench/{bench,scale/scale}.test.ts",
    "packages/kv/src/room/store-memory.test.ts",
    // It needs a process in which no earlier file has opened a port.
    "packages/d-engine/src/blocking-writes.test.ts",
  ],
  /** Tests that load nodes with short election timeouts, or wait to see that no election happens. */
  faults: [
    "tools/faults/chaos/scenarios/!(backups).test.ts",
    "tools/faults/{chaos,chaos/failover,chaos/soak}/{chaos,failover,soak}.test.ts",
    "tools/faults/chaos/jobs/*.test.ts",
  ],
};

const setupFiles = [
  "tools/checks/isolate-tests.ts",
  "tools/checks/equal-bytes.ts",
  "tools/checks/seed-properties.ts",
];
const nodeEnvironment = "tools/harness/src/test-environment.ts";
/** Groups that mostly wait run more files at once. Setting up Wine can stall the disk for seconds. */
const workers: Record<string, number> = {
  nodes: 3,
  docs: 3,
  "faults-waiting": 3,
  faults: 1,
  platforms: 1,
};
/** Node.js loads the shipped build itself, without a transform. */
const shipped = /\/lib\/.*\.cjs$/;
const shared = {
  setupFiles,
  pool: "forks",
  testTimeout: 60_000,
  // Poll long enough for a busy machine.
  expect: { poll: { timeout: 15_000 } },
  hookTimeout: 120_000,
  // Tests keep no state in modules, so each worker can load them once.
  isolate: false,
  server: { deps: { external: [shipped, compiledModules] as RegExp[] } },
} as const;

/** With every core busy, V8's background threads only take time from the other workers. */
const busyCoreFlags = [
  "--max-semi-space-size=64",
  "--single-threaded-gc",
  "--max-inlined-bytecode-size-cumulative=200",
];

/** Simulations start no nodes, and in CI they may wait minutes for a core. */
const simulationSettings = { setupFiles, execArgv: busyCoreFlags, testTimeout: 900_000 };

// The npm scripts build first, and pass `--mode compiled`, which saves much of the CPU time.
export default defineConfig(({ mode }) => ({
  test: {
    reporters: ["default", failedTests],
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        ...fromSource,
        ...(mode === "compiled" && fromCompiled),
        test: {
          ...shared,
          name: "in-process",
          include: ["**/*.test.ts"],
          exclude: [...exclude, ...Object.values(oneByOne).flat()],
          // The default is one less than the CPU count, which wastes half of a two-core machine.
          maxWorkers: "100%",
          execArgv: busyCoreFlags,
          sequence: { groupOrder: 0 },
        },
      },
      ...Object.entries(oneByOne).map(([name, include], at) => ({
        ...fromSource,
        ...(mode === "compiled" && fromCompiled),
        ...(name === "dbos" && forRequire(mode === "compiled" ? fromCompiled : fromSource)),
        test: {
          ...shared,
          name,
          include,
          exclude: [...exclude, ...RESTING_FILES],
          maxWorkers: workers[name] ?? 2,
          // Concurrent tests each have their own cluster and mostly wait for elections.
          maxConcurrency: name.startsWith("faults") ? 2 : 3,
          setupFiles: [...setupFiles, nodeEnvironment],
          ...(name === "simulations" && simulationSettings),
          // Memory that an earlier file frees late would skew a measurement.
          isolate: name === "faults-busy",
          sequence: { groupOrder: at + 1 },
        },
      })),
    ],
  },
}));
