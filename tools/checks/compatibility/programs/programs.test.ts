import { VERSIONS } from "../releases.mjs";
import { describePrograms } from "./describe-programs.js";

// `npm test` has time for one release; earlier-releases.test.ts covers the others.
describePrograms(VERSIONS.at(-1)!);
