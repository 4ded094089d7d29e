import { createHash, randomInt } from "node:crypto";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import type { Mutation } from "./mutation.js";
import { MUTATIONS } from "./mutations.js";
import { isKilled, type MutationResult, reportSummary, reportTable } from "./report.js";
import { firstFailure } from "./run-tests.js";
import { Simulator } from "./simulator.js";
import { TreeCopy } from "./tree-copy.js";

const help = `Plants deliberate bugs in a copy of the sources, one at a time, and checks that each makes a
test fail. A bug that survives reveals a gap in the tests.

Usage: npm run mutate -- [options]

  --only NAME    plant only this bug; can be repeated
  --sample N     plant only N bugs, chosen by SEED (default: random)
  --simulate     also run the simulator, and count the seeds until it fails
  --seeds N      maximum number of seeds per bug (default 100)
  --list         list the bugs and the guarantees that they break
  --json         print the results as JSON
  --help

Exit codes: 0 all killed, 1 a bug survived, 2 bad arguments or the unmodified tree fails.`;

/** With more at once, a test could fail for lack of CPU time, and seem to have found the bug. */
const copiesMax = 2;

interface Settings {
  readonly mutations: readonly Mutation[];
  readonly simulate: boolean;
  readonly seeds: number;
  readonly list: boolean;
  readonly json: boolean;
}

function parse(): Settings | undefined {
  const { values } = parseArgs({
    options: {
      only: { type: "string", multiple: true },
      sample: { type: "string" },
      simulate: { type: "boolean", default: false },
      seeds: { type: "string", default: "100" },
      list: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const named = selected(values.only);
  const mutations =
    values.sample === undefined ? named : shuffled(named).slice(0, count("sample", values.sample));
  return { ...values, seeds: count("seeds", values.seeds), mutations };
}

function count(option: string, text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1) {
    throw new RangeError(`--${option} must be a positive integer, got "${text}"`);
  }
  return value;
}

function shuffled(mutations: readonly Mutation[]): Mutation[] {
  const seed = process.env.SEED ?? randomInt(2 ** 31);
  const rank = ({ name }: Mutation): number =>
    createHash("sha256").update(`${seed} ${name}`).digest().readUInt32BE();
  return [...mutations].sort((a, b) => rank(a) - rank(b));
}

function selected(names: readonly string[] | undefined): readonly Mutation[] {
  if (names === undefined) return MUTATIONS;
  return names.map((name) => {
    const found = MUTATIONS.find((mutation) => mutation.name === name);
    if (found === undefined) throw new RangeError(`no bug is named "${name}"; see --list`);
    return found;
  });
}

async function run(settings: Settings, copies: readonly TreeCopy[]): Promise<MutationResult[]> {
  const { mutations, simulate, seeds } = settings;
  copies[0]!.check(mutations);
  await checkBaseline(settings, copies);
  const results: MutationResult[] = [];
  await shareOut(copies, [...mutations.entries()], async (copy, [at, mutation]) => {
    const head = `${at + 1}/${mutations.length} ${mutation.name}`;
    const result = await copy.with(mutation, async () => {
      const startedMs = performance.now();
      progress(`${head}: tests`);
      const test = await firstFailure(copy.root, mutation.tests);
      const simulator = new Simulator(copy.root);
      const asked = simulate && simulator.runs(mutation.file) ? simulator : undefined;
      const verdict = await asked?.search(seeds, (seed) => progress(`${head}: seed ${seed}`));
      const seconds = Math.round((performance.now() - startedMs) / 1000);
      const { name, breaks } = mutation;
      return { name, breaks, test, simulator: verdict, seconds };
    });
    results[at] = result;
    say(`${isKilled(result) ? "killed  " : "SURVIVED"} ${head}, ${details(result)}`);
  });
  return results;
}

/** Gives each item to the next free copy. After a failure, waits for the work that has begun. */
async function shareOut<Item>(
  copies: readonly TreeCopy[],
  items: readonly Item[],
  work: (copy: TreeCopy, item: Item) => Promise<void>,
): Promise<void> {
  const left = [...items];
  const errors: unknown[] = [];
  await Promise.all(
    copies.map(async (copy) => {
      while (left.length > 0 && errors.length === 0) {
        await work(copy, left.shift()!).catch((error) => errors.push(error));
      }
    }),
  );
  if (errors.length > 0) throw errors[0];
}

/** Checks that everything passes without mutations. Otherwise a failure would prove nothing. */
async function checkBaseline(
  { mutations, simulate, seeds }: Settings,
  copies: readonly TreeCopy[],
): Promise<void> {
  const paths = new Set(mutations.flatMap(({ tests }) => tests));
  const failures: string[] = [];
  await shareOut(copies, [...paths], async ({ root }, path) => {
    progress(`unmodified tree: ${path}`);
    const failure = await firstFailure(root, [path]);
    if (failure !== undefined) failures.push(failure);
  });
  if (failures.length > 0) throw new Error(`the unmodified tree fails:\n${failures.join("\n")}`);
  const simulator = simulate ? new Simulator(copies[0]!.root) : undefined;
  const verdict = await simulator?.search(seeds, (seed) =>
    progress(`unmodified tree: seed ${seed}`),
  );
  if (verdict?.kind === "killed") {
    throw new Error(`seed ${verdict.seed} fails on the unmodified tree: ${verdict.by}`);
  }
}

function details({ test, simulator, seconds }: MutationResult): string {
  const parts = [test ?? "no test failed"];
  if (simulator?.kind === "killed") parts.push(`seed ${simulator.seed}: ${simulator.by}`);
  if (simulator?.kind === "survived") parts.push(`no seed up to ${simulator.seeds} failed`);
  return `${parts.join("; ")} (${seconds} s)`;
}

/** Shows a status line that the next one overwrites. Terminals only. */
function progress(line: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${line}`);
}

function say(line: string): void {
  progress("");
  console.error(line);
}

async function main(settings: Settings): Promise<number> {
  if (settings.list) {
    for (const { name, breaks } of settings.mutations) console.log(`${name.padEnd(36)} ${breaks}`);
    return 0;
  }
  const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..", "..");
  const copies = settings.mutations.slice(0, copiesMax).map(() => new TreeCopy(root));
  const interrupted = (): void => process.exit(130);
  process.once("SIGINT", interrupted).once("SIGTERM", interrupted);
  for (const copy of copies) process.once("exit", () => copy.remove());
  const results = await run(settings, copies);
  if (settings.json) console.log(JSON.stringify(results));
  else console.log(`${reportTable(results)}\n\n${reportSummary(results)}`);
  return results.every(isKilled) ? 0 : 1;
}

try {
  const settings = parse();
  if (settings === undefined) console.log(help);
  else process.exitCode = await main(settings);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 2;
}
