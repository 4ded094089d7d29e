// @group interop
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { listPages, readBlocks } from "./readme/pages.ts";
import { findRefused, type Refused } from "./readme/refused.ts";
import { Rehearsal } from "./readme/rehearsal.ts";
import { listPaths, readText } from "./tidy/checkout.ts";

/** Set `EXAMPLES=docs/locks-and-leaders.md,README.md` to check only those pages. */
const only = process.env.EXAMPLES?.split(",");
const blocks = readBlocks(listPages().filter((path) => only?.includes(path) ?? true));
/** The number of parallel lanes for running examples: one per CI processor. */
const lanes = 2;
/** Generous, for a busy machine. An example normally takes a few seconds. */
const timeoutMs = 600_000;

const rehearsal = new Rehearsal(blocks);
let compilerErrors: string[];
let refused: Refused;

beforeAll(async () => {
  const { scripts } = JSON.parse(readText("package.json")) as { scripts: object };
  refused = await findRefused(blocks, Object.keys(scripts));
  compilerErrors = await rehearsal.compile();
  rehearsal.start(lanes);
}, timeoutMs);

describe("README.md", () => {
  it("shows the two commands that work on a fresh clone", () => {
    const readme = readText("README.md");
    expect(readme).toContain("```sh example\nnpm start\n```");
    expect(readme).toContain("```sh example\nnpm test\n```");
  });
});

describe("the docs", () => {
  it("have an index that links to every page", () => {
    const index = readText("docs/README.md");
    const pages = listPaths("docs").flatMap((path) => /^docs\/(.*\.md)$/.exec(path)?.[1] ?? []);
    expect(pages.filter((page) => !index.includes(`](${page})`))).toEqual(["README.md"]);
  });

  it("have programs that type-check as written", () => expect(compilerErrors).toEqual([]));

  it("have valid TOML, JSON and YAML", () => expect(refused.data).toEqual([]));

  it("have command lines that the CLI accepts", () => expect(refused.commands).toEqual([]));

  it.each(blocks.filter(({ mark }) => mark === "run"))(
    "have a working $language example in $page at line $line",
    async (block) => {
      const { output, error } = await rehearsal.outcomeOf(block);
      expect(error).toBe(undefined);
      const expected = rehearsal.expected(block);
      if (expected !== undefined) expect(output).toBe(expected);
    },
    timeoutMs,
  );
});

// Also fails if an example leaves a handle open.
afterAll(() => rehearsal.end(), timeoutMs);
