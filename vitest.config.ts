import { defineConfig } from "vitest/config";

// Tests import the workspace's packages as sources, so that no stale build is ever tested.
const conditions = ["d-engine-source", "node", "import", "default"];
const exclude = ["**/node_modules/**", "**/dist/**", ".tmp/**", ".chaos/**"];

/**
 * Groups whose files run one after the other, or two at a time: a node that gets no turn for a whole
 * election timeout loses its leadership, as it should. All other files are of the group `in-process`,
 * new ones too. `npm test` runs that and `walk`; the others have a command each, `npm run test:nodes`.
 */
const oneByOne = {
  /** Data, programs and output of released versions on nodes of today, and one cluster of processes. */
  walk: [
    "tools/checks/compatibility/{stored-data,programs}/!(later-releases).test.ts",
    "tools/checks/compatibility/surface/nodes.test.ts",
    "examples/three-nodes.test.ts",
  ],
  /** Nodes and clients over real sockets, as processes or with real timeouts. */
  nodes: [
    "packages/{rpc,client,server,d-engine}/test/**/*.test.ts",
    "tools/build/npm-start.test.ts",
  ],
  /** What is shown to users, tried as it stands: pages, examples, packages, other languages. */
  docs: [
    "tools/checks/{interop,packages}/**/*.test.ts",
    "tools/checks/readme.test.ts",
    "tools/checks/compatibility/programs/later-releases.test.ts",
    "tools/checks/compatibility/surface/single-node.test.ts",
    "examples/!(three-nodes).test.ts",
    "examples/*/**/*.test.ts",
  ],
  /** Those that break, measure or load nodes, or wait for the absence of elections. */
  faults: [
    "tools/faults/{fuzz/hostile,fuzz/live,chaos/directories,chaos/disks,chaos/ownership,chaos/pods,chaos/scenarios,chaos/versions}/**/*.test.ts",
    "tools/faults/{chaos,chaos/failover,chaos/soak,crash-test}/{chaos,failover,soak,crash-test}.test.ts",
    "tools/checks/compatibility/stored-data/later-releases.test.ts",
    "tools/checks/compatibility/shared-directory/*.test.ts",
    "bench/bench.test.ts",
    "packages/kv/src/room/store-memory.test.ts",
  ],
};

const shared = {
  setupFiles: "tools/checks/equal-bytes.ts",
  pool: "forks",
  testTimeout: 60_000,
  // What is bound to happen is waited for, however busy the machine is.
  expect: { poll: { timeout: 15_000 } },
  hookTimeout: 120_000,
  // Tests keep no state in modules, and load the same ones. Once for each worker is enough.
  isolate: false,
} as const;

export default defineConfig({
  test: {
    projects: [
      {
        resolve: { conditions },
        ssr: { resolve: { conditions } },
        test: {
          ...shared,
          name: "in-process",
          include: ["**/*.test.ts"],
          exclude: [...exclude, ...Object.values(oneByOne).flat()],
          // By default one processor less than there are, which is one of two.
          maxWorkers: "100%",
          sequence: { groupOrder: 0 },
        },
      },
      ...Object.entries(oneByOne).map(([name, include], at) => ({
        resolve: { conditions },
        ssr: { resolve: { conditions } },
        test: {
          ...shared,
          name,
          include,
          exclude,
          // Two files side by side where they mostly wait: for processes, answers and installations.
          maxWorkers: name === "nodes" || name === "docs" ? 2 : 1,
          // Of tests that mostly wait for elections, each with a cluster of its own.
          maxConcurrency: name === "faults" ? 2 : 3,
          sequence: { groupOrder: at + 1 },
        },
      })),
    ],
  },
});
