import type { AppliedOnce } from "./applied-once.ts";

/** Refusals are final: a rejected write is never applied. Checked at the end of a run. */
export function refusalsAreFinal(
  refused: readonly string[],
  applied: AppliedOnce,
): string | undefined {
  for (const attempt of refused) {
    const index = applied.indexOf(attempt);
    if (index !== undefined) return `attempt ${attempt} was refused, but applied at ${index}`;
  }
  return undefined;
}
