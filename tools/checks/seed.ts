import { randomInt } from "node:crypto";

process.env.SEED ??= String(randomInt(1, 2 ** 31));
if (!/^\d{1,15}$/.test(process.env.SEED)) {
  throw new RangeError(`SEED must be a whole number of up to 15 digits, got "${process.env.SEED}"`);
}

/**
 * The seed of all random tests in this run: `SEED`, or else a random number. `vitest.config.ts`
 * loads this module before it starts the workers, so they inherit the same seed.
 */
export const seed = Number(process.env.SEED);
