import { listPaths, readText } from "./tidy/checkout.ts";

/** In the order in which they run. docs/internals/testing.md says what the tests of each may use. */
export const GROUPS = ["unit", "processes", "interop", "long"] as const;
type Group = (typeof GROUPS)[number];

/**
 * Reads the mark in a test file's first line, such as `// @group processes`. The default is `unit`.
 * `npm test` runs that group, and the files that are marked `// @group processes quick`.
 */
export function markOf(path: string, text: string): { group: Group; isQuick: boolean } {
  const [, name = "unit"] = /^\/\/ @group (.*)/.exec(text) ?? [];
  if (name === "processes quick") return { group: "processes", isQuick: true };
  const group = GROUPS.find((known) => known === name);
  if (group === undefined) throw new Error(`${path}: "${name}" is not one of ${GROUPS.join(", ")}`);
  return { group, isQuick: group === "unit" };
}

export function listTests() {
  return listPaths()
    .filter((path) => path.endsWith(".test.ts"))
    .map((path) => ({ path, ...markOf(path, readText(path)) }));
}
