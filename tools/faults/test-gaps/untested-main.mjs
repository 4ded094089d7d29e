import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runChild, runCommand, scratchFolder } from "./command.mjs";
import { folderOf, fromRoot, selectLines, UNIT_PROJECT } from "./selection.mjs";
import { branchShare, untaken } from "./untaken.mjs";

const help = `Lists the branches and statements that no test of the project "${UNIT_PROJECT}" reaches.

Usage: npm run faults -- untested [options] [PATH[:FROM-TO]…]

Without a path, it looks at the lines in src that differ from the merge base with the
upstream branch, or from HEAD. Uncommitted changes and untracked files count.

  --base REV     compare with the merge base with this revision
  --tests PATH   run only the tests in this file or folder; can be repeated
  --summary      print only each folder's branch coverage (default path: src)
  --help

Exit codes: 0 nothing is listed, 1 something is, 2 bad arguments or a test failed.`;

const root = process.cwd();

/**
 * Runs the tests, and returns the coverage of `files` by their absolute paths.
 * @param {readonly string[]} files @param {readonly string[]} tests
 */
async function measure(files, tests) {
  const folder = scratchFolder();
  // Vitest matches each module against each pattern, after each test file.
  const isFew = files.length <= 100;
  const patterns = new Set(files.map((file) => (isFew ? file : `${folderOf(file)}/**/*.ts`)));
  const coverage = [
    ...["enabled", "reportOnFailure", "reporter=json", `reportsDirectory=${folder}/coverage`],
    ...[...patterns].map((pattern) => `include=${pattern}`),
  ].map((option) => `--coverage.${option}`);
  // The tests are counted, which makes them several times slower.
  const options = [
    `--project=${UNIT_PROJECT}`,
    "--mode=coverage",
    "--reporter=dot",
    "--testTimeout=300000",
  ];
  const args = ["node_modules/vitest/vitest.mjs", "run", ...options, ...coverage, ...tests];
  const { code, output } = await runChild(process.execPath, args, { cwd: root });
  const report = join(folder, "coverage", "coverage-final.json");
  if (!existsSync(report) || output.includes("No test files found")) throw new Error(output);
  /** @type {Record<string, import("./untaken.mjs").FileCoverage>} */
  const byPath = JSON.parse(readFileSync(report, "utf8"));
  return { byPath, failure: code === 0 ? undefined : output };
}

await runCommand(async () => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      base: { type: "string" },
      tests: { type: "string", multiple: true, default: [] },
      summary: { type: "boolean" },
      help: { type: "boolean" },
    },
  });
  if (values.help) {
    console.log(help);
    return 0;
  }
  const isAll = values.summary && positionals.length === 0 && values.base === undefined;
  const selection = selectLines(root, isAll ? [join(root, "src")] : positionals, values.base);
  if (selection.size === 0) {
    console.log("No line in src has changed. Give --base or a path.");
    return 0;
  }
  const files = [...selection.keys()].sort();
  const tests = values.tests.map((path) => fromRoot(root, path));
  const scope = `the "${UNIT_PROJECT}" tests${tests.length > 0 ? ` in ${tests.join(", ")}` : ""}`;
  console.error(`running ${scope} …`);
  const sources = files.map((file) => readFileSync(join(root, file), "utf8"));
  const { byPath, failure } = await measure(files, tests);
  if (failure !== undefined) console.error(failure);
  const coverageOf = (/** @type {string} */ file) => {
    const coverage = byPath[join(root, file)];
    if (coverage === undefined) throw new Error(`vitest reported no coverage for ${file}`);
    return coverage;
  };
  const gaps = (values.summary ? [] : files).flatMap((file, at) =>
    untaken(coverageOf(file), sources[at] ?? "", selection.get(file) ?? []).map(
      (gap) => `${file}:${gap}`,
    ),
  );
  for (const gap of gaps) console.log(gap);
  if (!values.summary) console.log(`${gaps.length} not reached by ${scope}.`);
  console.log("Branch coverage of the selected files, with all their lines:");
  for (const folder of new Set(files.map(folderOf))) {
    const own = files.filter((file) => folderOf(file) === folder);
    console.log(`  ${folder.padEnd(22)} ${branchShare(own.map(coverageOf))}`);
  }
  if (failure !== undefined) throw new Error("Tests failed (see above), so this may be wrong.");
  return gaps.length > 0 ? 1 : 0;
});
