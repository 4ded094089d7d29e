import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { isBeforeRelease } from "../../before-release.js";
import { isWindows } from "../../platforms/skips.js";
import { type Block, blocksOf } from "../../readme/blocks.js";
import { listPages, readBlocks } from "../../readme/pages.js";
import { findRefused } from "../../readme/refused.js";
import { Rehearsal } from "../../readme/rehearsal.js";
import { exists, readText } from "../../tidy/checkout.js";
import { corrections } from "./corrections.js";
import { type Release, readReleases } from "./releases.js";
import { ONLY_TYPE_CHECKED, runExample, typeCheckedFiles, writeExamples } from "./run-example.js";
import { changedExamples, goneFrom } from "./standing.js";

const lanes = 2;
/** Generous, for a busy machine. A program normally takes a few seconds. */
const timeoutMs = 600_000;
/** A release also runs unchanged programs, to show that each record works. */
const runsAll = isBeforeRelease;

/**
 * Defines a test for each of a release's programs. A program is skipped if the same code is run
 * by `tools/checks/readme.test.ts`, `examples/*.test.ts` or an earlier release's tests.
 */
export function describePrograms(version: string): void {
  const releases = readReleases(corrections);
  const index = releases.findIndex(({ name }) => name === version);
  const release = releases[index]!;
  const { blocks, examples } = leftToRun(release, releases.slice(0, index));

  describe.skipIf(isWindows)(
    `programs of ${version} that no current page or example has (need sh and Unix signals)`,
    () => {
      let rehearsal: Rehearsal | undefined;
      let compilerErrors: string[] = [];
      let examplesFolder: string;

      beforeAll(async () => {
        if (blocks.length + examples.length === 0) return;
        const files = examples.length === 0 ? [] : typeCheckedFiles(release);
        rehearsal = new Rehearsal(
          blocks,
          new Map(files.map(([path, text]) => [`${version}/${path}`, text])),
        );
        compilerErrors = await rehearsal.compile();
        examplesFolder = join(
          rehearsal.folderFor(files.map(([, text]) => text)),
          `examples-${version}`,
        );
        writeExamples(release, examplesFolder);
        rehearsal.start(lanes);
      }, timeoutMs);
      // Also fails when a program leaves a handle open.
      afterAll(() => rehearsal?.end(), timeoutMs);

      it("are selected from the complete release", () => {
        expect(blocksIn(release).length).toBeGreaterThan(50);
        expect(release.files.has("examples/quick-start/main.mjs")).toBe(true);
      });

      it("type-check against today's packages", () => expect(compilerErrors).toEqual([]));

      it.runIf(blocks.length > 0)(
        "have settings, data and command lines that are still accepted",
        async () => expect(await findRefused(blocks)).toEqual({ data: [], commands: [] }),
        timeoutMs,
      );

      it.each(blocks.filter(({ mark }) => mark === "run"))(
        "print the documented output: $language in $page, line $line",
        async (block) => {
          const { output, error } = await rehearsal!.outcomeOf(block);
          expect(error).toBe(undefined);
          const expected = rehearsal!.expected(block);
          if (expected !== undefined) expect(output).toBe(expected);
        },
        timeoutMs,
      );

      it.each(examples.filter((name) => !ONLY_TYPE_CHECKED.includes(name)))(
        "pass their released tests: examples/%s",
        async (example) => {
          expect(await runExample(release, example, examplesFolder)).toEqual([]);
        },
        timeoutMs,
      );
    },
  );
}

function leftToRun(release: Release, earlier: readonly Release[]) {
  const covered = runsAll ? [] : [...readBlocks(listPages()), ...earlier.flatMap(blocksIn)];
  const changedAgainst = (textOf: (path: string) => string | undefined): string[] =>
    changedExamples(release.files, runsAll ? () => undefined : textOf);
  const examples = changedAgainst((path) => (exists(path) ? readText(path) : undefined)).filter(
    (name) =>
      earlier.every(({ files }) => changedAgainst((path) => files.get(path)).includes(name)),
  );
  return { blocks: goneFrom(covered, blocksIn(release)), examples };
}

function blocksIn({ name, files }: Release): Block[] {
  return [...files]
    .filter(([path]) => path.endsWith(".md"))
    .flatMap(([path, text]) => blocksOf(`${name}/${path}`, text));
}
