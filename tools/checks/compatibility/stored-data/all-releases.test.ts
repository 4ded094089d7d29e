import { describeFixture, FIXTURES, isQuick } from "./fixture-tests.js";

// stored-data.test.ts opens the others.
for (const fixture of FIXTURES.filter((one) => !isQuick(one))) describeFixture(fixture);
