import { isBeforeRelease } from "./before-release.js";

/** Skips a test that only a release needs, and says so in the report. Pass the context's `skip`. */
export function skipUntilRelease(skip: (condition: boolean, note: string) => void): void {
  skip(!isBeforeRelease, releaseOnly);
}

/** The reason for such a skip, for the title of a `describe.runIf(isBeforeRelease)`. */
export const releaseOnly = "runs only with .ci/run --release";
