/** True under `npm run test:thorough`, which runs every test that imports this module. */
export const isThorough = process.env.THOROUGH !== undefined;

/** Returns how often a test should repeat: `all` in a thorough run, and otherwise a fifth of it. */
export function repeats(all: number): number {
  return isThorough ? all : Math.ceil(all / 5);
}
