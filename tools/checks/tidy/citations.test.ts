import { expect, it } from "vitest";
import { findBadCitations, findUnguardedRules, ruleNames } from "./citations.ts";

const page =
  "## Raft\n\n### cluster-time\n\n[t](../a.test.ts)\n\n### disk-full\n\n[t](errors.md)\n";

it.each([
  { text: "// (rule: cluster-time)", found: 0 },
  { text: "// (rule:\n// cluster-time)", found: 0 },
  { text: "// (rule: wall-time)", found: 1 },
  { text: "// (rule S1)", found: 1 },
  { text: "// (R14)", found: 1 },
  { text: 'it("scenario 38: reads")', found: 1 },
  { text: "// See WIRE.md", found: 1 },
])("finds $found invalid design rule citations in $text", ({ text, found }) => {
  expect(findBadCitations("a.ts", text, ruleNames(page))).toHaveLength(found);
});

it("finds a design rule that links to no test", () => {
  expect(findUnguardedRules(page)).toEqual(["disk-full"]);
});
