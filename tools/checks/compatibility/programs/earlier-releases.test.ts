import { sample } from "../../sample.js";
import { VERSIONS } from "../releases.mjs";
import { describePrograms } from "./describe-programs.js";

for (const version of sample(VERSIONS.slice(0, -1))) describePrograms(version);
