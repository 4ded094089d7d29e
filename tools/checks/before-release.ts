/** True under `.ci/run --release`, which adds the tests that only a release needs. */
export const isBeforeRelease = process.env.BEFORE_RELEASE !== undefined;
