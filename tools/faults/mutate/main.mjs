import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { CHECKOUT, progress, runCommand } from "../test-gaps/command.mjs";
import { TreeCopy } from "../test-gaps/tree-copy.mjs";
import { firstFailure } from "./first-failure.mjs";
import { applyMutation, MUTATIONS } from "./mutations.mjs";

/** @typedef {import("./mutations.mjs").Mutation} Mutation */

const help = `Plants deliberate bugs in a copy of the sources, one at a time, and checks that each makes a
test fail. A bug that survives reveals a gap in the tests.

Usage: npm run faults -- mutate [options]

  --only NAME    plant only this bug; can be repeated
  --list         list the bugs and the guarantees that they break
  --help

Exit codes: 0 all killed, 1 a bug survived, 2 bad arguments or the unmodified tree fails.`;

/** With more at once, a test could fail for lack of CPU time, and seem to have found the bug. */
const copiesMax = 2;

/** @param {string} name */
function named(name) {
  const found = MUTATIONS.find((mutation) => mutation.name === name);
  if (found === undefined) throw new RangeError(`no bug is named "${name}"; see --list`);
  return found;
}

/**
 * Runs a bug's tests with the bug in the source file. Tests that need `lib` rebuild it.
 * @param {TreeCopy} copy @param {Mutation} mutation
 */
async function failureWith(copy, mutation) {
  const path = join(copy.root, mutation.file);
  const source = readFileSync(path, "utf8");
  try {
    writeFileSync(path, applyMutation(source, mutation));
    return await firstFailure(copy, mutation.tests);
  } finally {
    writeFileSync(path, source);
  }
}

/**
 * Gives each item to the next free copy. After a failure, waits for the work that has begun.
 * @template Item
 * @param {readonly TreeCopy[]} copies @param {Iterable<Item>} items
 * @param {(copy: TreeCopy, item: Item) => Promise<void>} work
 */
async function shareOut(copies, items, work) {
  const left = [...items];
  /** @type {unknown[]} */
  const errors = [];
  await Promise.all(
    copies.map(async (copy) => {
      for (let item = left.shift(); item !== undefined && errors.length === 0; item = left.shift())
        await work(copy, item).catch((error) => errors.push(error));
    }),
  );
  if (errors.length > 0) throw errors[0];
}

/** Returns the names of the bugs that survive. @param {readonly Mutation[]} mutations */
async function survivorsOf(mutations) {
  // A bug that no longer applies must not end the run after half an hour.
  for (const one of mutations) applyMutation(readFileSync(join(CHECKOUT, one.file), "utf8"), one);
  const copies = mutations.slice(0, copiesMax).map(() => new TreeCopy(CHECKOUT));
  // Unless the tests pass without the bug, their failure proves nothing.
  await shareOut(copies, new Set(mutations.flatMap(({ tests }) => tests)), async (copy, path) => {
    progress(`unmodified tree: ${path}`);
    const failure = await firstFailure(copy, [path]);
    if (failure !== undefined) throw new Error(`the unmodified tree fails: ${failure}`);
  });
  progress("");
  /** @type {string[]} */
  const survivors = [];
  await shareOut(copies, mutations.entries(), async (copy, [at, mutation]) => {
    const failure = await failureWith(copy, mutation);
    const head = `${at + 1}/${mutations.length} ${mutation.name}`;
    if (failure === undefined) survivors.push(mutation.name);
    console.log(failure === undefined ? `SURVIVED ${head}` : `killed   ${head}, ${failure}`);
  });
  return survivors;
}

await runCommand(async () => {
  const { values } = parseArgs({
    options: {
      only: { type: "string", multiple: true },
      list: { type: "boolean" },
      help: { type: "boolean" },
    },
  });
  const mutations = values.only?.map(named) ?? MUTATIONS;
  if (values.help || values.list) {
    const lines = mutations.map(({ name, breaks }) => `${name.padEnd(36)} ${breaks}`);
    console.log(values.help ? help : lines.join("\n"));
    return 0;
  }
  const survivors = await survivorsOf(mutations);
  console.log(`${mutations.length - survivors.length} of ${mutations.length} killed`);
  if (survivors.length > 0) console.log(`survived: ${survivors.join(", ")}`);
  return survivors.length > 0 ? 1 : 0;
});
