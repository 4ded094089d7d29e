import { isBeforeRelease } from "./before-release.js";

/** True in CI. Set `THOROUGH` to get the same elsewhere. */
export const isThorough = process.env.THOROUGH !== undefined;

/**
 * Returns how often a test should repeat: `all` before a release, a third in a thorough run, and
 * otherwise a fifth.
 */
export function repeats(all: number): number {
  return isBeforeRelease ? all : Math.ceil(all / (isThorough ? 3 : 5));
}
