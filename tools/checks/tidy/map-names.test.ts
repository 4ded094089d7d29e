import { expect, it } from "vitest";
import { findStaleNames } from "./map-names.ts";
import { sourceFile } from "./source.ts";

const path = "src/jobs/store/change.ts";
const file = sourceFile(path, "class Change {\n  async end() {\n    park(); // gone\n  }\n}");

it.each([
  { text: "`jobs/store`, `store/` and `jobs/store/change.ts`", found: 0 },
  { text: "`jobs/stor` and `jobs/change.ts`", found: 2 },
  { text: "`Change`, `Change.end` and `park`", found: 0 },
  { text: "`gone`, `Other.end` and `Change.park`", found: 3 },
  { text: "active --> failed: Change.end (no attempt left)", found: 0 },
  { text: "active --> failed: Change.fail", found: 1 },
])("finds $found stale names in $text", ({ text, found }) => {
  expect(findStaleNames(text, [path], [file])).toHaveLength(found);
});
