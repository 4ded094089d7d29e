import type { Prng } from "../../../harness/index.ts";

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** Draws a log-uniform integer from `min` to `max`. */
export function logUniformInteger(random: Prng, min: number, max: number): number {
  return Math.round(random.logUniform(min + 1, max + 1)) - 1;
}
