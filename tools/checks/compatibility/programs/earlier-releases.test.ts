import { VERSIONS } from "../releases.mjs";
import { describePrograms } from "./describe-programs.js";

for (const version of VERSIONS.slice(0, -1)) describePrograms(version);
