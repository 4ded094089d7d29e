// @group processes
import { isBeforeRelease } from "../../thorough.ts";
import { FORMAT_CHANGES, VERSIONS } from "../releases.mjs";
import { describeFixture, FIXTURES, isQuick } from "./fixture-tests.ts";

// Of the releases that have a kind of fixture, an ordinary run takes only the oldest and the last.
const oldest = FIXTURES.filter((one) => one === FIXTURES.find(({ name }) => name === one.name));
const complete = [VERSIONS.at(-1), ...FORMAT_CHANGES.map(({ version }) => version)];
const fixtures = FIXTURES.filter(
  (one) => isBeforeRelease || oldest.includes(one) || complete.includes(one.version),
);

// stored-data.test.ts opens the others.
for (const fixture of fixtures.filter((one) => !isQuick(one))) describeFixture(fixture);
