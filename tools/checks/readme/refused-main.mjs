/** The process behind `refused.ts`: reads its arguments from stdin, and prints its result. */
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { importBundled } from "./import-bundled.mjs";

/** @type {[typeof import("./data.ts"), typeof import("./command-lines.ts")]} */
const [{ checkData }, { findBadCommands }] = await Promise.all([
  importBundled(join(import.meta.dirname, "data.ts")),
  importBundled(join(import.meta.dirname, "command-lines.ts")),
]);
const { blocks, npmScripts } =
  /** @type {{ blocks: import("./blocks.ts").Block[], npmScripts?: string[] }} */ (
    await json(process.stdin)
  );

const [data, commands] = /** @type {[string[], string[]]} */ ([[], []]);
for (const block of blocks) {
  const place = `${block.page}:${block.line}`;
  try {
    checkData(block);
  } catch (error) {
    data.push(`${place}: ${error}`);
  }
  if (block.language !== "sh") continue;
  const problems = await findBadCommands(block.code, npmScripts && new Set(npmScripts));
  commands.push(...problems.map((problem) => `${place}: ${problem}`));
}
console.log(JSON.stringify({ data, commands }));
