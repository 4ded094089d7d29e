import { createRequire } from "node:module";
import { join } from "node:path";
import { compiled } from "../clients/site.js";

/** The root of this checkout, whether this module runs from source or from `dist`. */
export const root = join(compiled(join(import.meta.dirname, "checkout.js")), "../../../../../..");

/** Loads the built package: the root is the published package, so its name resolves to `lib/`. */
export const load = createRequire(join(root, "package.json"));
