import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Block } from "./blocks.ts";

/** The build's objections to some blocks. Each line starts with the page and line of its block. */
export interface Refused {
  readonly data: readonly string[];
  readonly commands: readonly string[];
}

/**
 * Checks the settings, data and command lines in `blocks` without running them. Uses a separate
 * process, because vitest would load the whole product's sources module by module.
 *
 * @param npmScripts if given, other npm scripts are refused too
 */
export async function findRefused(
  blocks: readonly Block[],
  npmScripts?: readonly string[],
): Promise<Refused> {
  const program = join(import.meta.dirname, "refused-main.mjs");
  const running = promisify(execFile)(process.execPath, [program]);
  running.child.stdin!.end(JSON.stringify({ blocks, npmScripts }));
  return JSON.parse((await running).stdout) as Refused;
}
