import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import type { ListGroup } from "./lists-main.ts";
import type { SurfaceLists } from "./read-lists.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");

/**
 * Reads the lists of the current build in a separate process, because vitest would load the whole
 * product's sources module by module.
 */
export async function readToday(which: ListGroup): Promise<SurfaceLists> {
  const program = join(import.meta.dirname, "lists-main.mjs");
  const options = { maxBuffer: 64 * 1024 * 1024 };
  const { stdout } = await promisify(execFile)(process.execPath, [program, which, root], options);
  return JSON.parse(stdout) as SurfaceLists;
}
