import { sample } from "../../sample.js";
import { FORMAT_CHANGES, VERSIONS } from "../releases.mjs";
import { describeFixtures } from "./describe-fixtures.js";
import { describeJobs } from "./describe-jobs.js";
import { describeLines } from "./describe-lines.js";
import { describeSteps } from "./describe-steps.js";

for (const version of [
  ...VERSIONS.slice(1),
  ...sample(FORMAT_CHANGES).map(({ version }) => version),
]) {
  describeFixtures(version);
  describeJobs(version);
  describeSteps(version);
  describeLines(version);
}
