import { isBeforeRelease } from "./before-release.js";
import { seed } from "./seed.js";

const runsAll = isBeforeRelease || process.env.CI === undefined;

/**
 * Returns the variants of a slow test that this run covers. CI runs one in `oneIn`, chosen by the
 * seed, so that successive changes cover them all. A release and a run outside CI cover every one.
 */
export function sample<T>(variants: readonly T[], oneIn = 2): T[] {
  const stride = runsAll ? 1 : Math.min(oneIn, variants.length);
  return variants.filter((_, at) => at % stride === seed % stride);
}
