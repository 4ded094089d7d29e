import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Reporter } from "vitest/node";
import { seed } from "./seed.js";

/** `.ci/run` gives a run in the background its own file. */
const name = process.env.FAILED_TESTS_FILE ?? "failed-tests.txt";
const file = join(import.meta.dirname, "..", "..", ".tmp", name);

/**
 * A vitest reporter that lists the latest run's failures in a file. `.ci/run` repeats them in its
 * summary, because CI services often show only the end of a log. It also prints the run's seed.
 */
export const failedTests: Reporter = {
  onTestRunEnd(modules, unhandledErrors) {
    const lines = unhandledErrors.map((error) => line("unhandled error", error));
    for (const module of modules) {
      const path = module.relativeModuleId;
      for (const suite of [module, ...module.children.allSuites()]) {
        lines.push(...suite.errors().map((error) => line(path, error)));
      }
      for (const test of module.children.allTests("failed")) {
        lines.push(line(`${path} > ${test.fullName}`, test.result().errors?.[0]));
      }
    }
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, lines.join(""));
    if (lines.length > 0) console.error(`To repeat this run's random tests, set SEED=${seed}`);
  },
};

function line(where: string, error: { readonly message: string } | undefined): string {
  return `${where}: ${error?.message.replace(/\s+/g, " ").slice(0, 300)}\n`;
}
