/**
 * One cluster member: your application with the engine embedded. The first member bootstraps the
 * cluster. The others pass JOIN-AT, the address of an existing node, to join it.
 *
 *     node examples/expand/member.mjs NODE-ID DIRECTORY HOST:PORT [JOIN-AT]
 */
import { EmbeddedEngine } from "d-engine";

const [id, dataDir, listen, join] = process.argv.slice(2);
if (dataDir === undefined || listen === undefined) {
  throw new Error("usage: member.mjs NODE-ID DIRECTORY HOST:PORT [JOIN-AT]");
}

/** @param {string} line */
const say = (line) => console.log(`  node ${id} | ${line}`);
const logger = {
  debug: () => undefined,
  // Show only join progress. main.mjs reports membership changes.
  info: (/** @type {string} */ line) => {
    if (/^(joined|pulled)/.test(line)) say(line);
  },
  warn: say,
  error: say,
};

const nodeId = Number(id);
// Three processes share one machine, so allow for pauses before calling an election.
const electionTimeoutMs = 3_000;
const config = { dataDir, nodeId, listen, join, logger, electionTimeoutMs };
const engine = await EmbeddedEngine.start(config);
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => engine.close());
await engine.waitReady({ timeoutMs: 30_000 });
say(`runs at ${listen}`);
const error = await engine.closed;
if (error !== undefined) throw error;
