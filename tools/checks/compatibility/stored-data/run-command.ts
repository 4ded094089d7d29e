import { join } from "node:path";
import { runTool } from "../../packages/run-tool.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");
const program = join(root, "lib", "cli.cjs");

/** Runs `d-engine` of the current build and returns its output. Rejects if it fails. */
export function runCommand(args: readonly string[], variables = {}): Promise<string> {
  const env = { PATH: process.env.PATH, ...variables };
  return runTool(process.execPath, [program, ...args], { env });
}
