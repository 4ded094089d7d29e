/** The process behind `refused.ts`: reads its arguments from stdin, and prints its result. */
import { json } from "node:stream/consumers";
import { findBadCommands } from "./command-lines.ts";
import { checkData } from "./data.ts";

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
