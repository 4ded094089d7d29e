import { existsSync } from "node:fs";
import { join } from "node:path";

/** The root of this checkout. */
export const ROOT = join(import.meta.dirname, "..", "..");

/** The command that users get. */
export const CLI = join(ROOT, "lib", "cli.cjs");

/** Returns the command of a built checkout: its `lib/cli.cjs`, unless it is too old to have one. */
export function cliOf(root: string): string {
  const shipped = join(root, "lib", "cli.cjs");
  const isShipped = root === ROOT || existsSync(shipped);
  return isShipped ? shipped : join(root, "packages", "d-engine", "bin", "d-engine.js");
}
