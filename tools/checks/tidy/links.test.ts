import { expect, it } from "vitest";
import { findDeadLinks } from "./links.ts";

const files = new Map([["x.md", "# The `get()` call\n## Part\n## Part\n```sh\n# comment\n```\n"]]);
const targets = {
  exists: (path: string) => files.has(path),
  readText: (path: string) => files.get(path)!,
};

it.each([
  { link: "../x.md", isDead: false },
  { link: "../x.md#the-get-call", isDead: false },
  { link: "../x.md#part-1", isDead: false },
  { link: "#here", isDead: false },
  { link: "https://example.org/x#y", isDead: false },
  { link: "x.md", isDead: true },
  { link: "../../x.md", isDead: true },
  { link: "../x.md#part-2", isDead: true },
  { link: "../x.md#comment", isDead: true },
  { link: "#there", isDead: true },
])("reports $link as dead: $isDead", ({ link, isDead }) => {
  const found = findDeadLinks("docs/a.md", `# Here\n\nSee [this](${link}).`, targets);
  expect(found).toEqual(
    isDead ? [{ path: "docs/a.md", line: 3, message: `dead link to ${link}` }] : [],
  );
});

it("ignores code that looks like a link", () => {
  expect(findDeadLinks("a.md", "```js\nhandlers[0](event);\n```\n", targets)).toEqual([]);
});
