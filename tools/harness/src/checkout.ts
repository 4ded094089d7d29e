import { existsSync } from "node:fs";
import { join } from "node:path";

/** The root of this checkout. */
export const ROOT = join(import.meta.dirname, "..", "..", "..");

/** The command that users get. Run `npm run build` first. */
export const CLI = join(ROOT, "lib", "cli.cjs");

/**
 * Returns the command of a built checkout. That is its `lib/cli.cjs`, unless the checkout is too old
 * to have one or `isWorkspace` asks for the build whose modules can be patched as they load.
 */
export function cliOf(root: string, isWorkspace = false): string {
  const shipped = join(root, "lib", "cli.cjs");
  const isShipped = !isWorkspace && (root === ROOT || existsSync(shipped));
  return isShipped ? shipped : join(root, "packages", "d-engine", "bin", "d-engine.js");
}
