import { spawnSync } from "node:child_process";
import { statSync } from "node:fs";
import { join } from "node:path";
import type { TestProject } from "vitest/node";
import { buildLib } from "../../build/ensure-built.mjs";
import { cacheFile, lib } from "./cached-modules.cjs";

const modifiedMs = (path: string) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

/**
 * Brings `lib/` up to date for the programs that tests start, and fills the code cache after each
 * build. A failure of the latter only warns, because the tests will show its cause.
 */
export async function setup({ name }: TestProject): Promise<void> {
  await buildLib(name === "interop" ? "types" : "code");
  if (modifiedMs(cacheFile) > modifiedMs(join(lib, "index.cjs"))) return;
  const main = join(import.meta.dirname, "fill-main.cjs");
  const options = { encoding: "utf8", timeout: 60_000, killSignal: "SIGKILL", env: {} } as const;
  const { status, stderr } = spawnSync(process.execPath, [main], options);
  if (status !== 0) console.warn(`the code cache is incomplete, so tests are slower:\n${stderr}`);
}
