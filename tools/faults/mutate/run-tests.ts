import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { runNode } from "./child.js";

/** A run normally takes seconds, but a mutant may hang. */
const timeoutMs = 300_000;

/**
 * Runs the tests at `paths` in `root` until the first failure, and returns its name, or `undefined`
 * if all passed. Throws if no tests ran.
 */
export async function firstFailure(
  root: string,
  paths: readonly string[],
): Promise<string | undefined> {
  const file = join(root, ".tests.json");
  rmSync(file, { force: true });
  const vitest = join(root, "node_modules", "vitest", "vitest.mjs");
  const reporting = ["--reporter=json", `--outputFile=${file}`];
  const options = ["--mode=compiled", "--bail=1", "--no-file-parallelism", ...reporting];
  const args = [vitest, "run", ...options, ...paths];
  const { code, output } = await runNode(args, { cwd: root, timeoutMs });
  if (code === undefined) return `${paths.join(" ")}: timed out after ${timeoutMs / 1000} s`;
  if (!existsSync(file)) throw new Error(`vitest exited with code ${code}:\n${output}`);
  const report = JSON.parse(readFileSync(file, "utf8")) as TestReport;
  if (code === 0 && report.numPassedTests > 0) return undefined;
  const failure = nameOfFailure(report, root);
  if (failure === undefined)
    throw new Error(`vitest ran no tests in ${paths.join(" ")}:\n${output}`);
  return failure;
}

/** The fields of vitest's JSON report that are used here. */
export interface TestReport {
  readonly numPassedTests: number;
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly assertionResults: readonly { readonly status: string; readonly fullName: string }[];
  }[];
}

/** Names the first failing test, or the file that failed to load. */
export function nameOfFailure(report: TestReport, root: string): string | undefined {
  for (const file of report.testResults) {
    const path = file.name.replace(`${root}/`, "");
    const failed = file.assertionResults.find(({ status }) => status === "failed");
    if (failed !== undefined) return `${path}: ${failed.fullName}`;
    if (file.status === "failed") return `${path}: does not load`;
  }
  return undefined;
}
