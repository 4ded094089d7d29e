import { listPaths, readText } from "./tidy/checkout.ts";

/** In the order in which they run. docs/internals/testing.md says what the tests of each may use. */
export const GROUPS = ["unit", "processes", "interop", "long"] as const;
type Group = (typeof GROUPS)[number];

/** A test file names its group in its first line, as in `// @group processes`. The default is `unit`. */
export function groupOf(path: string, text: string): Group {
  const [, name = "unit"] = /^\/\/ @group (.*)$/m.exec(text) ?? [];
  const group = GROUPS.find((known) => known === name);
  if (group === undefined) throw new Error(`${path}: "${name}" is not one of ${GROUPS.join(", ")}`);
  return group;
}

export function testsByGroup(): Record<Group, string[]> {
  const tests: Record<Group, string[]> = { unit: [], processes: [], interop: [], long: [] };
  for (const path of listPaths()) {
    if (path.endsWith(".test.ts")) tests[groupOf(path, readText(path))].push(path);
  }
  return tests;
}

/** The files of `processes` that `npm test` runs too: the product that the README shows. */
export const PRODUCT_TESTS = [
  "test/host/shared-!(settings).test.ts",
  "test/host/{takeover-locks,clean-stop,jobs-kills,schedules}.test.ts",
  "test/host/{continuous-backup,restored-store}.test.ts",
  "tools/checks/compatibility/stored-data/stored-data.test.ts",
  "examples/three-nodes.test.ts",
];
