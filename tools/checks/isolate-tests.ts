/**
 * Runs before each test file, and hides the developer's own d-engine from it: the variables of the
 * shell, and the `./data` of `npm start`. Processes that a test starts inherit this isolation.
 */
import { randomUUID } from "node:crypto";
import { mkdirSync, rmSync } from "node:fs";
import { join, relative } from "node:path";
import { afterAll, expect } from "vitest";

const root = join(import.meta.dirname, "..", "..");

/** Variables that configure a node or a command. */
const settings = /^(?:D_ENGINE_|ETCD(?:CTL)?_|CONFIG_PATH$)/i;
/** Variables that are meant for the tests. */
const kept = ["D_ENGINE_SEED", "D_ENGINE_SCREENSHOTS"];

for (const name of Object.keys(process.env)) {
  if (settings.test(name) && !kept.includes(name)) delete process.env[name];
}

// A worker runs many files, and `afterAll` does not run for a file whose tests are all skipped.
process.chdir(root);
// Tools and benchmarks stay in the root, because they name the checkout's files by relative paths.
if (/^(?:src|test)\b/.test(relative(root, expect.getState().testPath ?? root))) {
  const folder = join(root, ".tmp", "working-directories", randomUUID());
  mkdirSync(folder, { recursive: true });
  process.chdir(folder);
  afterAll(() => {
    process.chdir(root);
    try {
      rmSync(folder, { recursive: true, force: true });
    } catch {
      // Windows cannot remove the working directory of a child that is still exiting.
    }
  });
}
