import { createRequire } from "node:module";
import { join } from "node:path";
import { ROOT } from "../../tools/harness/index.ts";

interface Entries {
  "d-engine": typeof import("d-engine");
  "d-engine/adapters/redlock": typeof import("d-engine/adapters/redlock");
  "d-engine/coordination": typeof import("d-engine/coordination");
  "d-engine/jobs": typeof import("d-engine/jobs");
}

/** Loads an entry point from `lib/` of the checkout at an absolute path, or of this checkout. */
export function loadBuild<Name extends keyof Entries>(
  name: Name,
  checkout: string | undefined,
): Entries[Name] {
  const from = join(checkout ?? ROOT, "package.json");
  return createRequire(from)(name) as Entries[Name];
}
