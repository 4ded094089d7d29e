import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { runChild } from "../test-gaps/command.mjs";

/** A run normally takes seconds, but a mutant may hang. */
const timeoutMs = 300_000;

/**
 * Runs the tests at `paths` until the first failure, and returns its name, or `undefined` if all
 * passed. Throws if no tests ran.
 * @param {import("../test-gaps/tree-copy.mjs").TreeCopy} copy @param {readonly string[]} paths
 */
export async function firstFailure({ root, env }, paths) {
  const file = join(root, ".tests.json");
  rmSync(file, { force: true });
  const reporting = ["--reporter=json", `--outputFile=${file}`];
  const options = ["--bail=1", "--no-file-parallelism", ...reporting];
  const args = ["node_modules/vitest/vitest.mjs", "run", ...options, ...paths];
  const child = { cwd: root, env: { ...env, THOROUGH: "true" }, timeoutMs };
  const { code, output } = await runChild(process.execPath, args, child);
  if (code === undefined) return `${paths.join(" ")}: timed out after ${timeoutMs / 1000} s`;
  if (!existsSync(file)) throw new Error(`vitest exited with code ${code}:\n${output}`);
  const report = JSON.parse(readFileSync(file, "utf8"));
  if (code === 0 && report.numPassedTests > 0) return undefined;
  const failure = nameOfFailure(report, root);
  if (failure === undefined)
    throw new Error(`vitest ran no tests in ${paths.join(" ")}:\n${output}`);
  return failure;
}

/**
 * Names the first failing test in vitest's JSON report, or the file that failed to load.
 * @typedef {{ status: string, fullName: string }} TestResult
 * @param {{ testResults: { name: string, status: string, assertionResults: TestResult[] }[] }} report
 * @param {string} root
 */
export function nameOfFailure(report, root) {
  for (const file of report.testResults) {
    const path = file.name.replace(`${root}/`, "");
    const failed = file.assertionResults.find(({ status }) => status === "failed");
    if (failed !== undefined) return `${path}: ${failed.fullName}`;
    if (file.status === "failed") return `${path}: does not load`;
  }
  return undefined;
}
