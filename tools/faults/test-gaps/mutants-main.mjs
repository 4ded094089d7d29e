import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";
import { CHECKOUT, progress, runChild, runCommand, scratchFolder } from "./command.mjs";
import { mutantReport } from "./mutant-report.mjs";
import { fromRoot, selectLines, testsNear, UNIT_PROJECT } from "./selection.mjs";
import { TreeCopy } from "./tree-copy.mjs";

const help = `Mutates lines mechanically in a copy of the tree, and lists the mutants that survive the tests
of the project "${UNIT_PROJECT}".

Usage: npm run faults -- mutants [options] [PATH[:FROM-TO]…]

Without a path, it mutates the lines in src that differ from the merge base with the
upstream branch, or from HEAD. Uncommitted changes and untracked files count.

  --base REV     compare with the merge base with this revision
  --minutes N    stop after this time, and list what was not reached (default 10)
  --tests PATH   run the tests in this file or folder; can be repeated (default: the nearest folders)
  --help

Exit codes: 0 all were killed, 1 some survived, 2 bad arguments or a test fails without a mutant,
3 some were not reached.`;

const root = process.cwd();

/** Installs Stryker in `.tmp` unless it is there, and returns its `node_modules`. */
async function installStryker() {
  const manifests = join(import.meta.dirname, "stryker");
  const lock = readFileSync(join(manifests, "package-lock.json"));
  const name = `stryker-${createHash("sha256").update(lock).digest("hex").slice(0, 12)}`;
  // Inside the checkout, Stryker finds our vitest.
  const folder = join(CHECKOUT, ".tmp", name);
  if (!existsSync(folder)) {
    console.error("installing Stryker in .tmp …");
    mkdirSync(join(CHECKOUT, ".tmp"), { recursive: true });
    const cwd = scratchFolder(join(CHECKOUT, ".tmp"));
    cpSync(manifests, cwd, { recursive: true });
    const args = ["ci", "--prefix=.", "--legacy-peer-deps", "--ignore-scripts", "--no-audit"];
    const { code, output } = await runChild("npm", args, { cwd });
    if (code !== 0) throw new Error(`cannot install Stryker:\n${output}`);
    renameSync(cwd, folder);
  }
  return join(folder, "node_modules");
}

/**
 * Writes the settings of vitest and Stryker into the copy, and returns the name of the latter.
 * @param {TreeCopy} copy @param {import("./selection.mjs").Selection} selection
 * @param {readonly string[]} tests
 */
async function configure(copy, selection, tests) {
  const list = ["list", "--filesOnly", "--json=tests.json", `--project=${UNIT_PROJECT}`, ...tests];
  const args = ["node_modules/vitest/vitest.mjs", ...list];
  const { code, output } = await runChild(process.execPath, args, { cwd: copy.root });
  if (code !== 0) throw new Error(output);
  /** @type {{ file: string }[]} */
  const found = JSON.parse(readFileSync(join(copy.root, "tests.json"), "utf8"));
  if (found.length === 0) throw new Error(`no "${UNIT_PROJECT}" test is in ${tests.join(", ")}`);
  const files = found.map(({ file }) => relative(copy.root, file));
  writeFileSync(
    join(copy.root, "mutants.config.ts"),
    `import config from "./vitest.config.ts";
    import { narrowConfig } from ${JSON.stringify(join(import.meta.dirname, "narrow-config.mjs"))};
    export default narrowConfig(config, ${JSON.stringify(files)});`,
  );
  const options = {
    mutate: [...selection].flatMap(([file, ranges]) =>
      ranges.map(([from, to]) => `${file}:${from}-${Math.min(to, 1e6)}`),
    ),
    // Stryker's own sandbox would be a second copy.
    inPlace: true,
    ignorePatterns: ["/*", "!/src"],
    disableTypeChecks: false,
    // Most strings are messages. An emptied one in a comparison repeats the mutants of the condition.
    mutator: { excludedMutations: ["StringLiteral"] },
    testRunner: "vitest",
    // Vitest cannot follow the imports of modules that Node.js loads. Stryker notes which tests run a mutant.
    vitest: { configFile: "mutants.config.ts", pool: "forks", related: false },
    concurrency: 1,
    // On a busy machine, a survivor must not pass for a mutant that hangs.
    timeoutFactor: 3,
    timeoutMS: 15_000,
    dryRunTimeoutMinutes: 24 * 60,
    logLevel: "warn",
  };
  writeFileSync(join(copy.root, "stryker.json"), JSON.stringify(options));
  return "stryker.json";
}

/**
 * Prints the report also after Ctrl-C. Returns the exit code.
 * @param {import("./selection.mjs").Selection} selection
 * @param {readonly string[]} tests @param {number} minutes
 */
async function testMutants(selection, tests, minutes) {
  const modules = await installStryker();
  const copy = new TreeCopy(root);
  const sources = new Map(
    [...selection.keys()].map((file) => [file, readFileSync(join(copy.root, file), "utf8")]),
  );
  const settings = await configure(copy, selection, tests);
  /** @type {Map<string, import("./mutant-report.mjs").Mutant> | undefined} */
  let mutants;
  let tested = 0;
  /** @param {import("./mutant-report.mjs").Mutant[]} updates */
  const onMessage = (updates) => {
    if (mutants !== undefined) progress(`${++tested} of ${mutants.size} mutants`);
    mutants ??= new Map();
    for (const update of updates) {
      const fileName = mutants.get(update.id)?.fileName ?? relative(copy.root, update.fileName);
      mutants.set(update.id, { ...mutants.get(update.id), ...update, fileName });
    }
  };
  const report = () => {
    progress("");
    if (mutants === undefined) {
      console.log(
        "INCOMPLETE: no mutant was reached, because the first run of the tests did not end.",
      );
      return 3;
    }
    const { text, survived, left } = mutantReport([...mutants.values()], sources);
    console.log(text);
    return left > 0 ? 3 : Math.min(1, survived);
  };
  console.error(`running the "${UNIT_PROJECT}" tests in ${tests.join(", ")} …`);
  process.once("exit", report);
  const args = [join(import.meta.dirname, "stryker-main.mjs"), modules, settings];
  const options = { cwd: copy.root, env: copy.env, timeoutMs: minutes * 60_000, onMessage };
  const { code, output } = await runChild(process.execPath, args, options);
  process.off("exit", report);
  if (!code) return report();
  if (mutants !== undefined) report();
  throw new Error(`Stryker failed:\n${output}`);
}

await runCommand(async () => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      base: { type: "string" },
      minutes: { type: "string", default: "10" },
      tests: { type: "string", multiple: true },
      help: { type: "boolean" },
    },
  });
  if (values.help) {
    console.log(help);
    return 0;
  }
  const minutes = Number(values.minutes);
  if (!(minutes > 0 && minutes <= 24 * 60))
    throw new Error(`--minutes must be above 0 and at most 1440, got "${values.minutes}"`);
  const selection = selectLines(root, positionals, values.base);
  if (selection.size === 0) {
    console.log("No line in src has changed. Give --base or a path.");
    return 0;
  }
  const nearest = new Set([...selection.keys()].flatMap(testsNear));
  const tests = values.tests?.map((path) => fromRoot(root, path)) ?? [...nearest];
  return await testMutants(selection, tests, minutes);
});
