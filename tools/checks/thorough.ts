/**
 * Returns how often a test should repeat: a fifth of `all` under `npm test`, and `all` under `npm
 * run test:thorough`, which runs every test that imports this module.
 */
export function repeats(all: number): number {
  return process.env.THOROUGH === undefined ? Math.ceil(all / 5) : all;
}
