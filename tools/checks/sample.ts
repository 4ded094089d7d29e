import { isBeforeRelease } from "./before-release.js";
import { seed } from "./seed.js";

export const runsAll = isBeforeRelease || process.env.CI === undefined;

/**
 * Returns the variants of a slow test that this run covers. CI runs one in `oneIn`, chosen by the
 * seed, so that successive changes cover them all. A release and a run outside CI cover every one.
 */
export function sample<T>(variants: readonly T[], oneIn = 2): T[] {
  const stride = runsAll ? 1 : Math.min(oneIn, variants.length);
  return variants.filter((_, at) => at % stride === seed % stride);
}

/** Skips a test in every other CI run: those that cover the other `half`. Pass the context's `skip`. */
export function skipUnlessHalf(
  half: 1 | 2,
  skip: (condition: boolean, note: string) => void,
): void {
  skip(!sample([1, 2]).includes(half), "the seed chose the other half of these tests");
}
