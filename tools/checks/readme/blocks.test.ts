import { describe, expect, it } from "vitest";
import { blocksOf, scenesOf } from "./blocks.ts";

const fence = (info: string, code = "x") => `\`\`\`${info}\n${code}\n\`\`\`\n`;
const read = (markdown: string) => blocksOf("a.md", markdown);

describe("blocksOf", () => {
  it("finds runnable blocks with their requirements and expected output", () => {
    const page = `# A\n\n${fence("text")}${fence("ts run", "a;\nb;")}
prints\n\n${fence("text", "1\n2")}${fence("sh run server continued")}${fence("ini")}`;
    const common = { page: "a.md", mark: "run", file: undefined };
    expect(read(page)).toEqual([
      {
        ...{ ...common, language: "ts", line: 6, code: "a;\nb;\n", prints: "1\n2\n" },
        ...{ needsServer: false, continued: false },
      },
      {
        ...{ ...common, language: "sh", line: 17, code: "x\n", prints: undefined },
        ...{ needsServer: true, continued: true },
      },
    ]);
  });

  it("finds unmarked data blocks and blocks that are marked to be saved as files", () => {
    const blocks = read(fence("toml") + fence("json save a.json") + fence("js save b.mjs"));
    expect(blocks.map(({ mark, file }) => [mark, file])).toEqual([
      [undefined, undefined],
      ["save", "a.json"],
      ["save", "b.mjs"],
    ]);
  });

  it.each([
    { info: "", problem: "a block without a language" },
    { info: "ts", problem: "write `ts run`, or `ts example`" },
    { info: "sh norun", problem: 'unknown mark "norun" for sh' },
    { info: "json run", problem: 'unknown mark "run" for json' },
    { info: "ts run sever", problem: 'unknown option "sever"' },
    { info: "js save", problem: "save needs a file name" },
    { info: "js save ../a.mjs", problem: "save needs a file name" },
  ])("rejects the info string '$info' and reports its location and a hint", ({ info, problem }) => {
    expect(() => read(`\n${fence(info)}`)).toThrow(`a.md:2: ${problem}`);
    expect(() => read(fence(info))).toThrow('CONTRIBUTING.md, "Examples"');
  });

  it("rejects an indented code block, which it would otherwise miss", () => {
    expect(() => read("- a\n\n  ```sh\n  x\n  ```\n")).toThrow("a.md:3: an indented block");
  });
});

describe("scenesOf", () => {
  it("groups a block marked as a continuation with the previous block on its page", () => {
    const blocks = read(
      fence("toml save a") + fence("sh run continued") + fence("toml") + fence("ts run"),
    );
    expect(scenesOf(blocks).map((scene) => scene.map(({ line }) => line))).toEqual([[1, 4], [10]]);
  });

  it("rejects a block marked as a continuation if no block precedes it", () => {
    const other = blocksOf("b.md", fence("sh run continued"));
    expect(() => scenesOf([...read(fence("sh run")), ...other])).toThrow(
      "b.md:1: no earlier block",
    );
  });
});
