import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ROOT } from "../../../harness/index.ts";
import { runTool } from "../../packages/run-tool.ts";
import { compileFolder } from "../../readme/compile-folder.ts";
import type { Files } from "./released-manual.ts";

const vitest = join(ROOT, "node_modules", "vitest", "vitest.mjs");

/** A bare vitest config, under which Node.js loads the packed build itself. */
const settings = `export default {
  test: {
    pool: "forks",
    server: { deps: { external: [/\\.cjs$/] } },
    testTimeout: 120_000,
    expect: { poll: { timeout: 15_000 } },
  },
};
`;

function writeFiles(folder: string, files: Iterable<readonly [string, string]>): void {
  for (const [path, text] of files) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}

/** The examples that install packages of their own. */
function ownProjects(files: Files): string[] {
  return [...files.keys()].flatMap(
    (path) => /^(examples\/[^/]+\/)package\.json$/.exec(path)?.[1] ?? [],
  );
}

/**
 * Type-checks the examples in one run, in the empty `folder`. Leaves out those that install packages.
 *
 * @returns the compiler's errors
 */
export function compileExamples(files: Files, folder: string): string[] {
  const projects = ownProjects(files);
  const isChecked = (path: string) =>
    /^examples\/[^/]+\//.test(path) && !projects.some((project) => path.startsWith(project));
  writeFiles(
    folder,
    [...files].filter(([path]) => isChecked(path)),
  );
  writeFiles(folder, [["package.json", JSON.stringify({ type: "module" })]]);
  const strictness = { allowJs: true, checkJs: true, noImplicitAny: true };
  const output = { noEmit: true, allowImportingTsExtensions: true };
  return compileFolder(folder, { ...strictness, ...output });
}

/**
 * Returns the released test file of an example, unless the test needs helpers of the repository or the
 * example installs packages.
 */
export function testOf(files: Files, name: string): string | undefined {
  if (ownProjects(files).includes(`examples/${name}/`)) return undefined;
  return [...files].find(
    ([path, text]) =>
      path.endsWith(".test.ts") &&
      !/from "(?:\.\.\/|@d-engine\/)/.test(text) &&
      (path.startsWith(`examples/${name}/`) ||
        text.includes(`name: "${name}"`) ||
        text.includes(`"examples/${name} `)),
  )?.[0];
}

/**
 * Runs the released tests of one example in the empty `folder`. Rejects with their output if one fails.
 *
 * @returns how many have passed
 */
export async function runExample(files: Files, name: string, folder: string): Promise<number> {
  writeFiles(
    folder,
    [...files].filter(([path]) => path.startsWith("examples/")),
  );
  writeFiles(folder, [["vitest.config.mjs", settings]]);
  const [test, report] = [testOf(files, name)!, join(folder, "report.json")];
  // In shared test files, titles start with the example's name, quoted if interpolated.
  const titles = test.startsWith(`examples/${name}/`) ? "." : `^examples/'?${name}'? `;
  const reporters = ["--reporter=default", "--reporter=json", `--outputFile=${report}`];
  const args = [vitest, "run", "--root", folder, ...reporters, "--testNamePattern", titles, test];
  // The nested vitest must not inherit this worker's variables.
  const env = Object.entries(process.env).filter(([name]) => !/^(?:VITEST|NODE_ENV)/.test(name));
  await runTool(process.execPath, args, { cwd: folder, env: Object.fromEntries(env) });
  return JSON.parse(readFileSync(report, "utf8")).numPassedTests;
}
