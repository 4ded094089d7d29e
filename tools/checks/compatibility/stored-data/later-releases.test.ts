import { VERSIONS } from "../releases.mjs";
import { describeFixtures } from "./describe-fixtures.js";

for (const version of VERSIONS.slice(1)) describeFixtures(version);
