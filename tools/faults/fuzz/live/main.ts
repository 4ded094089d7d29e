import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { fuzzNode } from "./fuzz-node.js";

const USAGE = `npm run fuzz:node -- [--seconds N] [--seed N] [--from N] [--inputs N]

  --seconds N  how long to run (default 60)
  --seed N     repeat a run's inputs (default: random, printed)
  --from N     number of the first input (default 0)
  --inputs N   stop after this many inputs`;

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "60" },
    seed: { type: "string", default: String(randomInt(2 ** 32)) },
    from: { type: "string", default: "0" },
    inputs: { type: "string", default: "Infinity" },
    help: { type: "boolean", default: false },
  },
});
const run = {
  seconds: Number(values.seconds),
  seed: Number(values.seed),
  from: Number(values.from),
  inputs: Number(values.inputs),
};
if (!values.help && Object.values(run).every((value) => value >= 0)) {
  process.stdout.write(`seed ${run.seed}\n`);
  const { counts, served, residentMiBPeak } = await fuzzNode(run);
  const rows = [...counts].sort().map(([kind, count]) => `${kind.padEnd(30)} ${count}\n`);
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const summary = `${total} inputs, ${served} with a successful request, at most ${residentMiBPeak} MiB resident`;
  process.stdout.write(`${rows.join("")}${summary}, no findings\n`);
} else {
  process.stderr.write(`${USAGE}\n`);
  process.exitCode = values.help ? 0 : 2;
}
