import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe } from "vitest";
import { FORMAT_CHANGES, RELEASES, VERSIONS } from "../releases.mjs";
import { describeApplication } from "./describe-application.ts";
import { describeContent } from "./describe-fixtures.ts";
import { describeJobs } from "./describe-jobs.ts";
import { describeLines } from "./describe-lines.ts";
import { describeSteps } from "./describe-steps.ts";
import { readExpectation } from "./stored-nodes.ts";

interface FixtureName {
  readonly version: string;
  readonly name: string;
}

const released = join(import.meta.dirname, "released");

/** The fixtures of all releases and format changes. */
export const FIXTURES: readonly FixtureName[] = [...RELEASES, ...FORMAT_CHANGES].flatMap(
  ({ version }) => readdirSync(join(released, version)).map((name) => ({ version, name })),
);

/** Whether `npm test` opens it: all data of the oldest release, and one of each kind of the newest. */
export function isQuick({ version, name }: FixtureName): boolean {
  const kinds = [
    "page-files",
    "killed-with-jobs",
    "killed-with-journals",
    "application",
    "two-lines-after-undo",
  ];
  return version === VERSIONS[0] || (version === VERSIONS.at(-1) && kinds.includes(name));
}

/** Declares all tests that open a fixture with the current packages. */
export function describeFixture({ version, name }: FixtureName): void {
  const folder = join(released, version, name);
  const { jobs, steps, application, lines } = readExpectation(folder);
  describe(`${version}/${name}`, () => {
    describeContent(folder);
    if (jobs !== undefined) describeJobs(folder);
    if (steps !== undefined) describeSteps(folder);
    if (application !== undefined) describeApplication(folder);
    if (lines !== undefined) describeLines(folder);
  });
}
