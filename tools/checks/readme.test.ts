import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { findBadCommands } from "./readme/command-lines.js";
import { checkData } from "./readme/data.js";
import { tryOwnProject } from "./readme/own-project.js";
import { listPages, readBlocks } from "./readme/pages.js";
import { Rehearsal } from "./readme/rehearsal.js";
import { listPaths, readText } from "./tidy/checkout.js";

/** `EXAMPLES=docs/recipes.md,README.md npx vitest run tools/checks/readme.test.ts` looks at those pages alone. */
const only = process.env.EXAMPLES?.split(",");
const blocks = readBlocks(listPages().filter((path) => only?.includes(path) ?? true));
/** As many as CI has processors. */
const lanes = 2;
/** Others may need the machine too; what an example takes by itself is a few seconds. */
const timeoutMs = 600_000;

const rehearsal = new Rehearsal(blocks);
let compilerSays: string[];

beforeAll(async () => {
  compilerSays = await rehearsal.compile();
  rehearsal.start(lanes);
}, timeoutMs);

describe("README.md", () => {
  it("has the two commands that work on a fresh clone", () => {
    const readme = readText("README.md");
    expect(readme).toContain("```sh example\nnpm start\n```");
    expect(readme).toContain("```sh example\nnpm test\n```");
  });

  it(
    "stands beside packages that projects can link, with their types and the command",
    () => expect(tryOwnProject()).toMatch(/^true 1\n\d+\.\d+\.\d+\n$/),
    timeoutMs,
  );

  it("leads to every page", () => {
    const readme = readText("README.md");
    const all = listPaths("docs").filter((path) => path.endsWith(".md"));
    expect(all.filter((path) => !readme.includes(`](${path})`))).toEqual([]);
  });
});

describe("the documents", () => {
  it("have programs that type-check as they stand", () => expect(compilerSays).toEqual([]));

  it("have settings, JSON and YAML that are valid", () => {
    for (const block of blocks) {
      expect(() => checkData(block), `${block.page}:${block.line}`).not.toThrow();
    }
  });

  it("have command lines that the commands understand", async () => {
    const { scripts } = JSON.parse(readText("package.json")) as { scripts: object };
    const names = new Set(Object.keys(scripts));
    for (const { page, line, code } of blocks.filter(({ language }) => language === "sh")) {
      expect(await findBadCommands(code, names), `${page}:${line}`).toEqual([]);
    }
  });

  it.each(blocks.filter(({ mark }) => mark === "run"))(
    "have a $language example in $page, line $line, that does what it says",
    async (block) => {
      const { output, error } = await rehearsal.outcomeOf(block);
      expect(error).toBe(undefined);
      const expected = rehearsal.expected(block);
      if (expected !== undefined) expect(output).toBe(expected);
    },
    timeoutMs,
  );
});

// Also tells when an example leaves something open.
afterAll(() => rehearsal.end(), timeoutMs);
