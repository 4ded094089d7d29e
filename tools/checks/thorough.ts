/** `.ci/run` sets `THOROUGH`, and with `--release` also `BEFORE_RELEASE`. */
const divisor = process.env.BEFORE_RELEASE ? 1 : process.env.THOROUGH ? 3 : 5;

/**
 * Returns how often a test should repeat: `all` before a release, a third in a thorough run, and
 * otherwise a fifth.
 */
export function repeats(all: number): number {
  return Math.ceil(all / divisor);
}

/** Like `repeats`, for tests that take a minute or more in full. Only a run before a release has more than a sixth. */
export function slowRepeats(all: number): number {
  return process.env.BEFORE_RELEASE ? all : Math.ceil(all / 6);
}
