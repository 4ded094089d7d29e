/** Whether this is a run of `.ci/run --release`. */
export const isBeforeRelease = Boolean(process.env.BEFORE_RELEASE);

/** `.ci/run` sets `THOROUGH`. */
const divisor = isBeforeRelease ? 1 : process.env.THOROUGH ? 3 : 5;

/**
 * Returns how often a test should repeat: `all` before a release, a third in a thorough run, and
 * otherwise a fifth.
 */
export function repeats(all: number): number {
  return Math.ceil(all / divisor);
}

/** Like `repeats`, for tests that take a minute or more in full. Only a run before a release has more than a sixth. */
export function slowRepeats(all: number): number {
  return isBeforeRelease ? all : Math.ceil(all / 6);
}
