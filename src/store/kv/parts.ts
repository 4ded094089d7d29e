/** Incremental work. Each `next` runs one short step, and the last returns the result. */
export type InParts<Result> = Generator<undefined, Result, undefined>;

/** Keys to change per step, about a millisecond of work. */
export const PART_KEYS = 256;

/** Bytes of values to read per step. They may be on disk, and are in memory until the step ends. */
export const PART_BYTES = 2 * 1024 * 1024;

/** Runs all steps synchronously and returns the result. */
export function runToCompletion<Result>(parts: InParts<Result>): Result {
  for (;;) {
    const part = parts.next();
    if (part.done) return part.value;
  }
}
