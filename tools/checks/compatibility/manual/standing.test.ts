import { describe, expect, it } from "vitest";
import { blocksOf } from "../../readme/blocks.ts";
import { covers, withEdits } from "./released-manual.ts";
import { changedExamples, goneFrom } from "./standing.ts";

const fence = (info: string, code = "x") => `\`\`\`${info}\n${code}\n\`\`\`\n`;
const linesGone = (present: string, earlier: string) =>
  goneFrom(blocksOf("now.md", present), blocksOf("then.md", earlier)).map(({ line }) => line);

describe("goneFrom", () => {
  const earlier = `${fence("js save a.mjs")}${fence("sh run continued", "node a.mjs")}${fence("toml", "a = 1")}`;

  it("skips blocks that still exist, on any page and line", () => {
    expect(linesGone(`# A\n\n${fence("ts run", "y")}${earlier}`, earlier)).toEqual([]);
  });

  it.each([
    { name: "a changed program", present: earlier.replace("x", "y"), gone: [1, 4] },
    {
      name: "another block in between",
      present: earlier.replace("sh", "sh run\n```\n```sh"),
      gone: [1, 4],
    },
    {
      name: "another output",
      present: earlier.replace("```toml", "```text\n1\n```\n```toml"),
      gone: [1, 4],
    },
    { name: "other settings", present: earlier.replace("a = 1", "a = 2"), gone: [7] },
  ])("finds $name, with all that is run together", ({ present, gone }) => {
    expect(linesGone(present, earlier)).toEqual(gone);
  });

  it("returns a duplicated block only once", () => {
    expect(linesGone("", fence("ts run") + fence("ts run"))).toEqual([1]);
  });
});

describe("changedExamples", () => {
  it("names each example with a changed or missing file once", () => {
    const earlier = new Map(
      ["a/1", "a/2", "b/1", "c/1", "all.test.ts"].map((path) => [`examples/${path}`, "x"]),
    );
    const present = new Map([
      ["examples/b/1", "x"],
      ["examples/c/1", "y"],
    ]);
    expect(changedExamples(earlier, (path) => present.get(path))).toEqual(["a", "c"]);
  });

  const program = 'import { a } from "d-engine/client";\nimport { b } from "b";\na("// 1"); // 2\n';
  it.each([
    { change: "a comment", present: program.replace("// 2", "\n/* 3 */"), changed: [] },
    { change: "the import order", present: program.replace(/(.*\n)(.*\n)/, "$2$1"), changed: [] },
    { change: "a string", present: program.replace("// 1", "// 3"), changed: ["a"] },
    { change: "the package", present: program.replace("client", "core"), changed: ["a"] },
    { change: "a name", present: program.replace("{ b }", "{ c }"), changed: ["a"] },
  ])("finds $changed after a change of $change", ({ present, changed }) => {
    const earlier = new Map([["examples/a/main.mjs", program]]);
    expect(changedExamples(earlier, () => present)).toEqual(changed);
  });
});

describe("the entries of breaks.ts", () => {
  const files = new Map(Object.entries({ "a.md": "f(1) f(1)", "b.md": "f(1)" }));
  const edit = (one: object) => [
    ...withEdits(files, [{ why: "", edits: [{ was: "f(", now: "g(", ...one }] }]).values(),
  ];

  it("edit every occurrence, in one file or in all", () => {
    expect(edit({ file: "a.md" })).toEqual(["g(1) g(1)", "f(1)"]);
    expect(edit({ was: /f\((\d)/g, now: "f($1, 2" })).toEqual(["f(1, 2) f(1, 2)", "f(1, 2)"]);
  });

  it("are refused if an edit changes nothing", () => {
    expect(() => edit({ was: "h(" })).toThrow("the manual does not have h(");
    expect(() => edit({ file: "c.md" })).toThrow("c.md does not have f(");
  });

  it("cover the members and flags of a name, but no longer name", () => {
    const names = ["a Job", "a Job.id", "a Job --id", "a JobInfo", "a Job-id"];
    expect(names.filter((name) => covers("a Job", name))).toEqual(names.slice(0, 3));
  });
});
