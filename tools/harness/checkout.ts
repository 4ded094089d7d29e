import { join } from "node:path";

/** The root of this checkout. */
export const ROOT = join(import.meta.dirname, "..", "..");

/** The command that users get. */
export const CLI = cliOf(ROOT);

/** Returns the command of a built checkout. */
export function cliOf(root: string): string {
  return join(root, "lib", "cli.cjs");
}
