/** Incremental work. Each `next` runs one short step, and the last returns the result. */
export type InParts<Result> = Generator<undefined, Result, undefined>;

/** Keys to change per step, about a millisecond of work. */
export const PART_KEYS = 256;

/** Runs all steps synchronously and returns the result. */
export function runToCompletion<Result>(parts: InParts<Result>): Result {
  for (;;) {
    const part = parts.next();
    if (part.done) return part.value;
  }
}
