import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, it } from "vitest";
import { LONG_FILES } from "./longest-first.js";
import { RESTING_BY_TURN, TURNS } from "./taking-turns.js";
import { listPaths, readText } from "./tidy/checkout.js";

const root = join(import.meta.dirname, "..", "..");

/** Maps each test file to the vitest projects that include it. */
function groupsOfFiles(): Map<string, string[]> {
  const vitest = join(root, "node_modules/vitest/vitest.mjs");
  // The nested vitest must not inherit this worker's variables, or leave files out as CI does.
  const env = Object.entries(process.env).filter(
    ([name]) => !/^(?:VITEST|NODE_ENV|CI$)/.test(name),
  );
  const { stdout } = spawnSync(process.execPath, [vitest, "list", "--filesOnly", "--json"], {
    cwd: root,
    env: Object.fromEntries(env),
    encoding: "utf8",
  });
  const groups = new Map<string, string[]>();
  for (const { file, projectName } of JSON.parse(stdout) as {
    file: string;
    projectName: string;
  }[]) {
    const path = file.slice(root.length + 1);
    groups.set(path, [...(groups.get(path) ?? []), projectName]);
  }
  return groups;
}

const found = groupsOfFiles();
const { scripts } = JSON.parse(readText("package.json")) as { scripts: Record<string, string> };

it("every test file belongs to exactly one group, and every group to exactly one command", () => {
  const files = listPaths().filter((path) => path.endsWith(".test.ts"));
  expect([...found.keys()].sort()).toEqual(files);
  expect([...found].filter(([, groups]) => groups.length !== 1)).toEqual([]);
  const groups = new Set([...found.values()].flat());
  const run = Object.values(scripts).flatMap((command) => [
    ...command.matchAll(/--project (\S+)/g),
  ]);
  expect(run.map(([, group]) => group).sort()).toEqual([...groups].sort());
});

it("starts only existing files first", () => {
  expect(listPaths()).toEqual(expect.arrayContaining(LONG_FILES));
});

it("lets only existing files take turns, each once", () => {
  expect(listPaths().filter((path) => TURNS.includes(path))).toEqual([...TURNS].sort());
});

it("leaves every group a file in every turn, because vitest fails if it finds none", () => {
  for (const resting of RESTING_BY_TURN) {
    const running = [...found].flatMap(([path, groups]) => (resting.includes(path) ? [] : groups));
    expect(new Set(running)).toEqual(new Set([...found.values()].flat()));
  }
});

it("CI runs every npm script that checks something", () => {
  const run = [
    ...readText(".ci/run").matchAll(/\b(?:step|start_early) .* npm (?:run )?([\w:-]+)/g),
  ];
  const accountedFor = {
    steps: run.map(([, name]) => name),
    setup: ["build", "start", "etcd-reference"],
    inVerify: ["format:check", "lint", "tidy", "types", "proto:check", "reference:check"],
    inOtherSteps: ["scenarios", "simulate", "model", "disk-faults", "wine"],
    generators: ["postprepare", "prepack", "fix", "proto", "reference", "metrics-page", "release"],
    forPeople: [
      "cluster",
      "example:expand",
      "check-history",
      "bench:recovery",
      "untested",
      "mutants",
    ],
  };
  expect(new Set(Object.keys(scripts))).toEqual(new Set(Object.values(accountedFor).flat()));
});
