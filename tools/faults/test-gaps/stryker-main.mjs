/**
 * Runs Stryker in the working directory, and sends each result to the parent at once, because the
 * parent may end the run at any time.
 *
 * Usage: node stryker-main.mjs NODE_MODULES OPTIONS_FILE
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";

/** @param {any} mutant @returns {import("./mutant-report.mjs").Mutant} */
function briefOf({ id, fileName, location, replacement, status }) {
  return { id, fileName, location, replacement, status };
}

const reporter = {
  /** @param {{ mutantPlans: { mutant: unknown }[] }} event */
  onMutationTestingPlanReady: ({ mutantPlans }) =>
    process.send?.(mutantPlans.map(({ mutant }) => briefOf(mutant))),
  /** @param {{ id: string, status: string }} mutant */
  onMutantTested: ({ id, status }) => process.send?.([{ id, status }]),
};

/** Stryker loads this file as a plugin too, and so do its workers. */
export const strykerPlugins = [{ kind: "Reporter", name: "parent", factory: () => reporter }];

if (process.argv[1] === import.meta.filename) {
  const [modules = "", configFile] = process.argv.slice(2);
  const entryOf = (/** @type {string} */ name) =>
    pathToFileURL(join(modules, "@stryker-mutator", name, "dist/src/index.js")).href;
  const plugins = [entryOf("vitest-runner"), import.meta.url];
  // Without a parent, nothing would end the run or the workers.
  process.once("disconnect", () => process.kill(-process.pid, "SIGKILL")).channel?.unref();
  // An `await` here would keep Stryker from importing this file.
  void import(entryOf("core")).then(({ Stryker }) =>
    new Stryker({ configFile, plugins, reporters: ["parent"] }).runMutationTest(),
  );
}
