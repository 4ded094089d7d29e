import * as fc from "fast-check";
import { seed } from "./seed.ts";

// fast-check reports its seed only if a property fails. With the run's seed, a failed assertion
// about what the generated cases covered can be repeated too.
fc.configureGlobal({ seed });
