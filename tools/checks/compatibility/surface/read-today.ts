import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import type { ListGroup } from "./lists-main.js";
import type { SurfaceLists } from "./read-lists.js";

const root = join(import.meta.dirname, "..", "..", "..", "..");

/**
 * The lists of this checkout, as it was built. By a process of its own: vitest would load the sources of the
 * whole product for that, one module after the other.
 */
export async function readToday(which: ListGroup): Promise<SurfaceLists> {
  const program = join(import.meta.dirname, "lists-main.mjs");
  const options = { maxBuffer: 64 * 1024 * 1024 };
  const { stdout } = await promisify(execFile)(process.execPath, [program, which, root], options);
  return JSON.parse(stdout) as SurfaceLists;
}
