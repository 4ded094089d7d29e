import { createHash } from "node:crypto";
import { appendFileSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Reporter, TestModule } from "vitest/node";
import { report } from "./failed-tests.ts";
import { listPaths } from "./tidy/checkout.ts";

const root = join(import.meta.dirname, "..", "..");
const interop = "tools/checks/interop";
const contract = [`${interop}/check-wire.ts`, "packages/proto/proto/d_engine"];
const etcdApi = "src/etcd";
const http2 = ["src/wire/rpc", "src/member/server/wire"];
const frameworks = [
  "tools/checks/packages/example-app.ts",
  "src/framework",
  "src/coordination/internal/framework-build.ts",
];
const bundle = ["tools/build/one-package", "package.json"];
const wholeApp = [...frameworks, ...bundle, "tools/checks/packages/app-life.ts"];
const operatingSystem = [
  "tools/checks/platforms",
  "tools/build/one-package",
  "src/platform",
  "src/store/storage/node",
  "src/member/server/local",
  "src/host/shared",
];

/**
 * The slow tests that build or run other people's software, each with the paths that it is about.
 * Every other test runs on every change.
 */
export const SLOW_BUILDS: Readonly<Record<string, readonly string[]>> = {
  [`${interop}/go.test.ts`]: [`${interop}/go`, ...contract],
  [`${interop}/rust.test.ts`]: [`${interop}/rust`, ...contract],
  [`${interop}/kubernetes.test.ts`]: [`${interop}/kubernetes`, etcdApi],
  [`${interop}/etcd-clients.test.ts`]: [`${interop}/etcd`, etcdApi],
  [`${interop}/patroni.test.ts`]: [etcdApi],
  [`${interop}/h2spec.test.ts`]: [`${interop}/h2spec`, ...http2],
  [`${interop}/proxies.test.ts`]: [`${interop}/reverse-proxy.ts`, "src/client", ...http2],
  "tools/checks/packages/frameworks.test.ts": frameworks,
  "tools/checks/packages/next.test.ts": ["examples/next", ...wholeApp],
  "tools/checks/packages/sveltekit.test.ts": ["examples/sveltekit", ...wholeApp],
  "tools/checks/packages/package-tools.test.ts": [
    "tools/checks/packages/installed-archive.ts",
    "tools/checks/packages/user-programs.ts",
    "tools/checks/packages/user-tools.ts",
    "src/platform",
    ...bundle,
  ],
  "tools/checks/packages/newcomer-git.test.ts": [
    "tools/checks/packages/newcomer.ts",
    "tools/build/ensure-built.mjs",
    "tools/build/one-package",
    "package.json",
    "package-lock.json",
    "tsconfig.json",
    ".npmrc",
    ".gitignore",
  ],
  "tools/checks/platforms/runtimes.test.ts": operatingSystem,
  // Runs the benchmarks with their peers. The type checker sees if the product no longer fits them.
  "bench/bench.test.ts": ["bench"],
  // These two load no product code, so nothing else can change their results.
  "tools/faults/model/model.test.ts": ["tools/faults/model"],
  "tools/faults/test-gaps/commands.test.ts": ["tools/faults/test-gaps", "package-lock.json"],
};

const record = "tools/checks/slow-builds.json";

/**
 * Leaves out a slow build while its paths are as they were when it last passed. A file in the repository
 * records those states, so a test that has failed stays in every run, whatever is committed next.
 * As a reporter, this lists what was left out, and updates that file outside CI.
 */
export class SlowBuilds implements Reporter {
  readonly leftOut: string[];
  readonly #root: string;
  readonly #passed: Record<string, string>;
  readonly #states: Map<string, string>;

  constructor(checkout = root, tests = SLOW_BUILDS) {
    this.#root = checkout;
    this.#passed = JSON.parse(readFileSync(join(checkout, record), "utf8"));
    this.#states = new Map(
      Object.entries(tests).map(([test, paths]) => [test, this.#stateOf([test, ...paths])]),
    );
    const isUnchanged = (test: string) => this.#passed[test] === this.#states.get(test);
    this.leftOut = process.env.BEFORE_RELEASE ? [] : Object.keys(tests).filter(isUnchanged);
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    // One group lists them all, so that a CI run names each only once.
    if (modules.some(({ project }) => project.name === "interop")) this.#listLeftOut();
    if (process.env.CI !== undefined || unhandledErrors.length > 0) return;
    for (const module of modules) {
      const state = this.#states.get(module.relativeModuleId);
      const results = [...module.children.allTests()].map((test) => test.result().state);
      const hasPassed = module.state() === "passed" && results.every((one) => one === "passed");
      if (state === undefined || !hasPassed) continue;
      this.#passed[module.relativeModuleId] = state;
      writeFileSync(join(this.#root, record), `${JSON.stringify(this.#passed, null, 2)}\n`);
      console.log(`${module.relativeModuleId} has passed; commit ${record}`);
    }
  }

  #listLeftOut(): void {
    const lines = this.leftOut.map((test) => `${test} (its paths are as when it last passed)\n`);
    for (const line of lines) process.stdout.write(`left out: ${line}`);
    if (report !== undefined) appendFileSync(`${report}.skipped`, lines.join(""));
  }

  /** Hashes the files under these paths, except the tests in folders. Throws if a path is missing. */
  #stateOf(paths: readonly string[]): string {
    const files = paths.flatMap((path) =>
      statSync(join(this.#root, path)).isFile()
        ? path
        : listPaths(path, this.#root).filter((file) => !file.endsWith(".test.ts")),
    );
    const hash = createHash("sha256");
    for (const file of files) hash.update(`${file}\0`).update(readFileSync(join(this.#root, file)));
    return hash.digest("hex").slice(0, 16);
  }
}
