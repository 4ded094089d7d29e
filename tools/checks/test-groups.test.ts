import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, it } from "vitest";
import { LONG_FILES } from "./longest-first.js";
import { TURNS } from "./taking-turns.js";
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

const { scripts } = JSON.parse(readText("package.json")) as { scripts: Record<string, string> };

it("every test file belongs to exactly one group, and every group to exactly one command", () => {
  const found = groupsOfFiles();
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

it("lets only existing files take turns, each in one pair", () => {
  const files: string[] = TURNS.flat();
  expect(listPaths().filter((path) => files.includes(path))).toEqual(files.sort());
});

it("CI runs every test command", () => {
  const script = readText(".ci/run");
  const steps = script.matchAll(/^(?:step "[^"]*"|start_idle \w+) npm (?:run )?(test\S*)/gm);
  // CI sets THOROUGH for every step, so that no file runs twice.
  const tests = Object.keys(scripts).filter((name) => /^test\b(?!:thorough)/.test(name));
  expect([...steps].map(([, name]) => name)).toEqual(tests);
  const named = (pattern: RegExp) => [...script.matchAll(pattern)].map(([, name]) => name).sort();
  expect(named(/^step "[^"]*" await_idle (\w+)$/gm)).toEqual(named(/^start_idle (\w+)/gm));
});
