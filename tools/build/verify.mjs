/**
 * Runs the static checks, one per processor at a time, and prints the output of those that fail.
 * Writes nothing.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { ensureBuiltOrExit } from "./ensure-built.mjs";

/** The arguments of `node` for each check. Formatting fails most often, and the slowest follow. */
const checks = Object.entries({
  "format and lint": "node_modules/@biomejs/biome/bin/biome check --error-on-warnings .",
  // Each additional checker repeats part of the work, and the other processors are busy.
  types: "node_modules/typescript/bin/tsc --checkers 1",
  reference: "tools/build/reference.mjs --check",
  tidy: "node_modules/vitest/vitest.mjs run tools/checks/tidy.test.ts",
  "types of the console's page": "node_modules/typescript/bin/tsc -p src/console/web --checkers 1",
  proto: "tools/build/generate-proto.mjs --check",
});

/** @param {string} name @param {string} args */
async function run(name, args) {
  const startedMs = performance.now();
  const cwd = join(import.meta.dirname, "..", "..");
  const child = spawn(process.execPath, args.split(" "), {
    cwd,
    stdio: ["ignore", "pipe", "pipe"],
  });
  /** @type {Buffer[]} */
  const output = [];
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk) => output.push(chunk));
  const [code] = await once(child, "close");
  if (code !== 0) {
    process.stdout.write(Buffer.concat(output));
    process.exitCode = 1;
  }
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  console.log(`${code === 0 ? "passed" : "FAILED"}: ${name} (${seconds} s)`);
}

await ensureBuiltOrExit();
await Promise.all(
  Array.from({ length: availableParallelism() }, async () => {
    for (let check = checks.shift(); check !== undefined; check = checks.shift())
      await run(...check);
  }),
);
