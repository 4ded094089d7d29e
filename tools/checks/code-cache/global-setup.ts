import { spawnSync } from "node:child_process";
import { statSync } from "node:fs";
import { join } from "node:path";
import { cacheFile, lib } from "./cached-modules.cjs";

const modifiedMs = (path: string) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

/** Fills the code cache after each build. A failure only warns, because the tests will show its cause. */
export function setup(): void {
  if (modifiedMs(cacheFile) > modifiedMs(lib)) return;
  const main = join(import.meta.dirname, "fill-main.cjs");
  const options = { encoding: "utf8", timeout: 60_000, killSignal: "SIGKILL", env: {} } as const;
  const { status, stderr } = spawnSync(process.execPath, [main], options);
  if (status !== 0) console.warn(`the code cache is incomplete, so tests are slower:\n${stderr}`);
}
