import { writeFileSync } from "node:fs";
import type { Reporter, TestResultSkipped } from "vitest/node";
import { seed } from "./seed.ts";

/** `.ci/run` sets this prefix for each step. A vitest that a test starts must not inherit it. */
export const report = process.env.STEP_REPORT;
delete process.env.STEP_REPORT;

/**
 * A vitest reporter that lists failed and skipped tests in files. `.ci/run` repeats them in its
 * summary, because CI services often show only the end of a log. It also prints the run's seed.
 */
export const failedTests: Reporter = {
  onTestRunEnd(modules, unhandledErrors) {
    const lines: string[] = [];
    const skipped: string[] = [];
    for (const module of modules) {
      const path = module.relativeModuleId;
      for (const suite of [module, ...module.children.allSuites()]) {
        lines.push(...suite.errors().map((error) => line(path, error)));
      }
      for (const test of module.children.allTests("failed")) {
        lines.push(line(`${path} > ${test.fullName}`, test.result().errors?.[0]));
      }
      for (const test of module.children.allTests("skipped")) {
        const { note } = test.result() as TestResultSkipped;
        skipped.push(`${path} > ${test.fullName}${note ? ` (${note})` : ""}\n`);
      }
    }
    // The summary shows only the first lines, and these errors often follow from a failed test.
    lines.push(...unhandledErrors.map((error) => line("unhandled error", error)));
    if (report !== undefined) {
      writeFileSync(`${report}.failed`, lines.join(""));
      writeFileSync(`${report}.skipped`, skipped.join(""));
    }
    if (lines.length > 0) console.error(`To repeat this run's random tests, set SEED=${seed}`);
  },
};

function line(where: string, error: { readonly message: string } | undefined): string {
  return `${where}: ${error?.message.replace(/\s+/g, " ").slice(0, 900)}\n`;
}
