// @group processes quick
import { expect, it } from "vitest";
import { DIRECTORY_FORMAT } from "../../../../src/store/storage/directory/identity-file.ts";
import { FORMAT_VERSION } from "../../../../src/store/storage/format/log-format.ts";
import { SNAPSHOT_FORMAT } from "../../../../src/wire/codec/snapshot-meta.ts";
import { FORMAT_CHANGES, RELEASES, VERSIONS, versionsBefore } from "../releases.mjs";
import { describeFixture, FIXTURES, isQuick } from "./fixture-tests.ts";
import { SCENARIOS } from "./write-scenarios.ts";

it("has fixtures in the current storage format (see docs/internals/releasing.md)", () => {
  const today = { log: FORMAT_VERSION, directory: DIRECTORY_FORMAT, snapshot: SNAPSHOT_FORMAT };
  expect([...RELEASES, ...FORMAT_CHANGES].map(({ formats }) => formats)).toContainEqual(today);
});

it.each(VERSIONS)("version %s has every kind of fixture that it supports", (version) => {
  const kinds = Object.entries(SCENARIOS)
    .filter(([, { since }]) => !versionsBefore(since).includes(version))
    .map(([name]) => name);
  const present = FIXTURES.filter((one) => one.version === version).map(({ name }) => name);
  expect(present).toEqual(expect.arrayContaining(kinds));
});

// all-releases.test.ts opens the others.
for (const fixture of FIXTURES.filter(isQuick)) describeFixture(fixture);
