// @group interop
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { LAST_RELEASE, MISSING_COMMIT } from "../../../faults/chaos/versions/old-build.ts";
import { blocksOf } from "../../readme/blocks.ts";
import { listPages, readBlocks } from "../../readme/pages.ts";
import { findRefused } from "../../readme/refused.ts";
import { Rehearsal } from "../../readme/rehearsal.ts";
import { checkExamples } from "../../reference/doc-examples.ts";
import { isBeforeRelease } from "../../thorough.ts";
import { exists, readText } from "../../tidy/checkout.ts";
import { BREAKS } from "./breaks.ts";
import { readReleasedManual, withEdits } from "./released-manual.ts";
import { compileExamples, runExample, testOf } from "./run-example.ts";
import { changedExamples, goneFrom } from "./standing.ts";

// Checks all programs of the last release's manual, and runs those that today's manual no longer has.
// `tools/checks/readme.test.ts` and the tests of `examples/` run the others. `BEFORE_RELEASE` runs all.

const lanes = 2;
/** Generous, for a busy machine. A program normally takes a few seconds. */
const timeout = 600_000;
const hasShell = process.platform !== "win32";

const released = readReleasedManual();
const edited = released === undefined ? new Map<string, string>() : withEdits(released, BREAKS);
const dropped = BREAKS.flatMap(({ dropped = [] }) => dropped);
const files = new Map([...edited].filter(([path]) => !dropped.includes(exampleOf(path))));
const pages = [...files].filter(([path]) => path.endsWith(".md"));
const isApi = ([path]: readonly [string, string]) => path.startsWith("docs/api/");
const allBlocks = pages.filter((page) => !isApi(page)).flatMap((page) => blocksOf(...page));
const allFragments = pages.filter(isApi).flatMap(([page, text]) =>
  [...text.matchAll(/^ *```ts\n(.*?)```/gms)].map(({ 1: code, index }) => {
    return { page, line: text.slice(0, index).split("\n").length, code };
  }),
);
const blocks = allBlocks.filter((block) => !dropped.includes(placeOf(block)));
const fragments = allFragments.filter((block) => !dropped.includes(placeOf(block)));

const running = goneFrom(isBeforeRelease ? [] : readBlocks(listPages()), blocks);
const examples = changedExamples(files, (path) =>
  !isBeforeRelease && exists(path) ? readText(path) : undefined,
).filter((name) => testOf(files, name) !== undefined);

function placeOf({ page, line }: { readonly page: string; readonly line: number }): string {
  return `${page}:${line}`;
}

function exampleOf(path: string): string {
  return /^examples\/[^/]+/.exec(path)?.[0] ?? "";
}

describe(`the programs of ${LAST_RELEASE.version}`, { timeout }, () => {
  beforeEach(({ skip }) => skip(released === undefined, MISSING_COMMIT));

  it("are found, including all that breaks.ts drops", () => {
    expect(allBlocks.length).toBeGreaterThan(200);
    expect(allFragments.length).toBeGreaterThan(100);
    expect(testOf(edited, "quick-start")).toBeDefined();
    const places = [...allBlocks, ...allFragments].map(placeOf);
    const known = new Set([...places, ...[...edited.keys()].map(exampleOf)]);
    expect(dropped.filter((place) => !known.has(place))).toEqual([]);
  });

  it("type-check against today's packed types", async () => {
    const all = new Rehearsal(blocks);
    try {
      expect(await all.compile()).toEqual([]);
      expect(compileExamples(files, join(all.folder, "examples"))).toEqual([]);
    } finally {
      await all.end();
    }
    const comments = fragments.map((one) => ({
      position: placeOf(one),
      text: `@example\n${one.code}`,
    }));
    const reference = pages.filter(isApi).map(([, text]) => text);
    expect(checkExamples(comments, reference)).toEqual([]);
  });

  it("have settings, data and command lines that are still accepted", async () => {
    expect(await findRefused(blocks)).toEqual({ data: [], commands: [] });
  });

  const runs = running.filter(({ mark }) => mark === "run");
  if (runs.length + examples.length === 0) return;

  describe("run", () => {
    let rehearsal: Rehearsal;
    beforeEach(({ skip }) => skip(!hasShell, "needs sh and Unix signals"));
    beforeAll(async () => {
      rehearsal = new Rehearsal(running);
      // The test above reports the errors.
      await rehearsal.compile();
      if (hasShell) rehearsal.start(lanes);
    }, timeout);
    // Also fails when a program leaves a handle open.
    afterAll(() => rehearsal.end(), timeout);

    it.each(runs)("and print the documented output: $language in $page:$line", async (block) => {
      const { output, error } = await rehearsal.outcomeOf(block);
      expect(error).toBe(undefined);
      const expected = rehearsal.expected(block);
      if (expected !== undefined) expect(output).toBe(expected);
    });

    it.each(examples)("and pass their released tests: examples/%s", async (name) => {
      const folder = join(rehearsal.project, `example-${name}`);
      expect(await runExample(files, name, folder)).toBeGreaterThan(0);
    });
  });
});
