/**
 * How often a test repeats something: a fifth of the times with `npm test`, where somebody waits, and
 * all of them with `npm run test:thorough`, which finds every test that asks here.
 */
export function repeats(all: number): number {
  return process.env.THOROUGH === undefined ? Math.ceil(all / 5) : all;
}
