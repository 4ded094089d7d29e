import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { type Block, blocksOf } from "../../readme/blocks.ts";
import { listPages, readBlocks } from "../../readme/pages.ts";
import { findRefused } from "../../readme/refused.ts";
import { Rehearsal } from "../../readme/rehearsal.ts";
import { exists, readText } from "../../tidy/checkout.ts";
import { corrections } from "./corrections.ts";
import { type Release, readReleases } from "./releases.ts";
import { compileExamples, exampleFiles, ONLY_TYPE_CHECKED, runExample } from "./run-example.ts";
import { changedExamples, goneFrom } from "./standing.ts";

// Runs each released program once: not if an earlier release has the same code, and not if
// `tools/checks/readme.test.ts` or the tests of `examples/` run it.

const lanes = 2;
/** Generous, for a busy machine. A program normally takes a few seconds. */
const timeoutMs = 600_000;
const hasShell = process.platform !== "win32";
/** Set `RECORD=VERSION` to try all programs of a new record, including the unchanged ones. */
const tried = process.env.RECORD;

const releases = readReleases(corrections).filter(({ name }) => name === (tried ?? name));
const blocks = goneFrom(tried ? [] : readBlocks(listPages()), releases.flatMap(blocksIn));
const examples = releases.flatMap((release, at) => {
  const covering = [
    (path: string) => (!tried && exists(path) ? readText(path) : undefined),
    ...releases.slice(0, at).map(
      ({ files }) =>
        (path: string) =>
          files.get(path),
    ),
  ];
  const [changed, ...others] = covering.map((textOf) => changedExamples(release.files, textOf));
  return changed!
    .filter((name) => others.every((names) => names.includes(name)))
    .map((name) => ({ release, version: release.name, name }));
});

function blocksIn({ name, files }: Release): Block[] {
  return [...files]
    .filter(([path]) => path.endsWith(".md"))
    .flatMap(([path, text]) => blocksOf(`${name}/${path}`, text));
}

it.each(releases)("has the complete programs of $name", (release) => {
  expect(blocksIn(release).length).toBeGreaterThan(50);
  expect(release.files.has("examples/quick-start/main.mjs")).toBe(true);
});

describe("the released programs", { timeout: timeoutMs }, () => {
  let rehearsal: Rehearsal;
  let compilerErrors: string[];

  beforeAll(async () => {
    rehearsal = new Rehearsal(blocks);
    compilerErrors = await rehearsal.compile();
    if (hasShell) rehearsal.start(lanes);
  }, timeoutMs);
  // Also fails when a program leaves a handle open.
  afterAll(() => rehearsal.end(), timeoutMs);

  it("type-check against today's packages", () => {
    expect(compilerErrors).toEqual([]);
    expect(compileExamples(examples, join(rehearsal.folder, "types"))).toEqual([]);
  });

  it("have settings, data and command lines that are still accepted", async () => {
    expect(await findRefused(blocks)).toEqual({ data: [], commands: [] });
  });

  describe("run", () => {
    beforeEach(({ skip }) => skip(!hasShell, "needs sh and Unix signals"));

    it.each(examples.filter(({ name }) => !ONLY_TYPE_CHECKED.includes(name)))(
      "and pass their released tests: examples/$name of $version",
      async ({ release, version, name }) => {
        const parent = rehearsal.folderFor([...exampleFiles(release).values()]);
        expect(await runExample(release, name, join(parent, `${version}-${name}`))).toEqual([]);
      },
    );

    it.each(blocks.filter(({ mark }) => mark === "run"))(
      "and print the documented output: $language in $page, line $line",
      async (block) => {
        const { output, error } = await rehearsal.outcomeOf(block);
        expect(error).toBe(undefined);
        const expected = rehearsal.expected(block);
        if (expected !== undefined) expect(output).toBe(expected);
      },
    );
  });
});
