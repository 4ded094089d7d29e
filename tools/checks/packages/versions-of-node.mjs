/**
 * Runs the platform-dependent tests on every supported Node.js, downloaded from npm.
 *
 *   node tools/checks/packages/versions-of-node.mjs [MAJOR…] [-- PATH…]
 */
import { spawnSync } from "node:child_process";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { NODE_MAJORS, nodeBinary } from "./node-binary.mjs";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..");
/** The packages that touch files, sockets, streams, timers or processes. */
const broad = [
  "packages/storage",
  "packages/client",
  "packages/backup",
  "packages/server",
  "packages/d-engine",
];

const given = process.argv.slice(2);
const end = given.includes("--") ? given.indexOf("--") : given.length;
const { positionals } = parseArgs({ args: given.slice(0, end), allowPositionals: true });
const majors = positionals.length > 0 ? positionals.map(Number) : NODE_MAJORS;
const paths = given.length > end + 1 ? given.slice(end + 1) : broad;

for (const major of majors) {
  const node = await nodeBinary(root, major);
  const version = spawnSync(node, ["--version"], { encoding: "utf8" }).stdout.trim();
  process.stdout.write(`\n== Node.js ${version}\n`);
  // Put this Node.js first on PATH, so that processes spawned by tests use it too.
  const env = { ...process.env, PATH: [dirname(node), process.env.PATH].join(delimiter) };
  const vitest = join(root, "node_modules", "vitest", "vitest.mjs");
  const run = spawnSync(node, [vitest, "run", ...paths], { cwd: root, env, stdio: "inherit" });
  if (run.status !== 0) process.exitCode = 1;
}
