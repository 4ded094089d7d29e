import { rmSync } from "node:fs";

const PASSES_MAX = 20;

/**
 * Deletes a folder in which running processes keep creating files. `rmSync` lists a folder only
 * once, even with `maxRetries`, so a file that appears meanwhile makes it fail.
 */
export function removeInUse(path: string): void {
  for (let pass = 1; ; pass++) {
    try {
      rmSync(path, { recursive: true, force: true, maxRetries: 2 });
      return;
    } catch (error) {
      if (pass === PASSES_MAX || (error as NodeJS.ErrnoException).code !== "ENOTEMPTY") throw error;
    }
  }
}
