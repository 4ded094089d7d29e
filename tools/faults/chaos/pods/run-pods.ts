import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Program, parseObject } from "../../../harness/index.ts";
import { isolated } from "./enter.ts";
import type { InsideOptions, PodsReport } from "./run-inside.ts";

export interface PodsOptions extends Omit<InsideOptions, "resolvConf"> {
  readonly progress: (line: string) => void;
  /** Keeps the logs and history even if the run passes. */
  readonly keep?: boolean;
  /** Aborts the run immediately. */
  readonly signal?: AbortSignal;
}

const script = fileURLToPath(new URL("./inside-main.ts", import.meta.url));

/**
 * Performs the given operations on three pods under load. Rejects if `whyNoPods` returns a reason.
 * Removes the folder after a passing run, unless `keep` is set.
 */
export async function runPods({
  progress,
  signal,
  keep = false,
  ...options
}: PodsOptions): Promise<PodsReport> {
  const { folder } = options;
  const resolvConf = join(folder, "resolv.conf");
  mkdirSync(folder, { recursive: true });
  writeFileSync(resolvConf, "");
  const inside: InsideOptions = { ...options, resolvConf };
  const prefix = isolated(resolvConf);
  const command = [process.execPath, script, JSON.stringify(inside)];
  const run = new Program(command, { prefix, onStderr: progress });
  signal?.addEventListener("abort", () => run.signal("SIGKILL"));
  const report = parseObject((await run.exited).stdout) as PodsReport | undefined;
  if (report === undefined) throw new Error(`the pod run has no report: ${run.exitMessage}`);
  if (keep || report.violations.length > 0) progress(`logs and history are in ${folder}`);
  else rmSync(folder, { recursive: true, force: true });
  return report;
}
