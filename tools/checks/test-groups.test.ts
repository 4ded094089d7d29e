import { spawnSync } from "node:child_process";
import { basename, join } from "node:path";
import { expect, it } from "vitest";
import { LONG_FILES } from "./longest-first.ts";
import { SLOW_BUILDS } from "./slow-builds.ts";
import { markOf } from "./test-groups.ts";
import { listPaths, readText } from "./tidy/checkout.ts";

const root = join(import.meta.dirname, "..", "..");
const { scripts } = JSON.parse(readText("package.json")) as { scripts: Record<string, string> };

/** Lists the files that an npm script runs in CI. */
function filesOf(script: string): { path: string; group: string }[] {
  const vitest = join(root, "node_modules/vitest/vitest.mjs");
  const options = scripts[script]!.split("vitest run ")[1]!.split(" ");
  // The nested vitest must not inherit this worker's variables.
  const env = Object.entries(process.env).filter(([name]) => !/^(?:VITEST|NODE_ENV)/.test(name));
  const command = [vitest, "list", "--filesOnly", ...options, "--json"];
  const { stdout } = spawnSync(process.execPath, command, {
    cwd: root,
    env: { ...Object.fromEntries(env), CI: "true" },
    encoding: "utf8",
  });
  return JSON.parse(stdout).map(({ file, projectName }) => ({
    path: file.slice(root.length + 1).replaceAll("\\", "/"),
    group: projectName,
  }));
}

it("CI runs every test file in exactly one group, and leaves out only slow builds", () => {
  const quick = filesOf("test");
  const others = ["processes", "interop", "long"].flatMap((group) => filesOf(`test:${group}`));
  const run = [...quick.filter(({ group }) => group === "unit"), ...others];
  const isAlwaysRun = (path: string) => path.endsWith(".test.ts") && !(path in SLOW_BUILDS);
  const paths = run.map(({ path }) => path);
  expect(paths.filter(isAlwaysRun).sort()).toEqual(listPaths().filter(isAlwaysRun));

  const product = quick.filter(({ group }) => group === "processes");
  expect(others).toEqual(expect.arrayContaining(product));
  const names = [
    "shared-engine",
    "shared-takeover",
    "shared-steps",
    "jobs-kills",
    "continuous-backup",
  ];
  expect(product.map(({ path }) => basename(path, ".test.ts"))).toEqual(
    expect.arrayContaining(names),
  );
});

it("reads a file's group from its mark, and refuses an unknown one", () => {
  expect(markOf("a.test.ts", "// @group long\nit();")).toEqual({ group: "long", isQuick: false });
  expect(markOf("a.test.ts", "it();")).toEqual({ group: "unit", isQuick: true });
  expect(markOf("a.test.ts", "// @group processes quick\n").isQuick).toBe(true);
  expect(() => markOf("a.test.ts", "// @group process\n")).toThrow('"process" is not one of');
});

it("starts only existing files first", () => {
  expect(listPaths()).toEqual(expect.arrayContaining(LONG_FILES));
});

it("CI runs every npm script that checks something", () => {
  const run = [
    ...readText(".ci/run").matchAll(/\b(?:step|start_early) .* npm (?:run )?([\w:-]+)/g),
  ];
  const accountedFor = {
    steps: run.map(([, name]) => name),
    setup: ["build", "start", "etcd-reference"],
    generators: ["postprepare", "prepack", "fix", "proto", "reference", "metrics-page", "release"],
    forPeople: ["cluster", "example:expand"],
  };
  expect(new Set(Object.keys(scripts))).toEqual(new Set(Object.values(accountedFor).flat()));
  expect(Object.keys(scripts).length).toBeLessThanOrEqual(20);
});
