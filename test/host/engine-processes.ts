import { spawnSync } from "node:child_process";
import { lstatSync, mkdtempSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import {
  type EngineOptions,
  EngineProcess,
} from "../../tools/faults/chaos/ownership/engine-process.ts";
import { NodeProcess } from "../../tools/harness/index.ts";

/** Settings for small log files, which are quick to create and fill. */
export const small = { segmentBytes: 64 * 1024, valueBytesMax: 8 * 1024 };

/** A folder that is removed when the test ends. */
export function scratchFolder(): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "d-engine-dir-")));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

/** Spawns a process whose engine is not started yet. It is killed when the test ends. */
export function engineProcess(
  dataDir: string,
  options: Partial<EngineOptions> = {},
): EngineProcess {
  const child = new EngineProcess({
    dataDir,
    ...options,
    settings: { ...small, ...options.settings },
  });
  onTestFinished(() => child[Symbol.asyncDispose]());
  return child;
}

export async function startedProcess(
  dataDir: string,
  options: Partial<EngineOptions> = {},
): Promise<EngineProcess> {
  const child = engineProcess(dataDir, options);
  await child.call("start");
  return child;
}

/** Spawns the CLI. The process is killed when the test ends. */
export function command(...args: readonly string[]): NodeProcess {
  const running = new NodeProcess(args);
  onTestFinished(async () => void (await running.kill("SIGKILL")));
  return running;
}

/** Lists the files under a folder with their inode, size and modification time. */
export function filesIn(folder: string): Record<string, string> {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const entries = names.flatMap((name) => {
    const stats = lstatSync(join(folder, name), { bigint: true, throwIfNoEntry: false });
    if (stats === undefined || stats.isDirectory()) return [];
    return [[name, `${stats.ino} ${stats.size} ${stats.mtimeNs}`]];
  });
  return Object.fromEntries(entries);
}

/** Returns the reason to skip tests that need namespaces, or `undefined` if they can run. */
export function whyNoNamespaces(): string | undefined {
  const { status } = spawnSync("unshare", ["--mount", "--net", "--uts", "true"]);
  return status === 0 ? undefined : "needs root and unshare";
}

/** Returns a wrapper that runs `setup` and then the process in new namespaces. */
export function inNamespaces(flags: readonly string[], setup: string): readonly string[] {
  return ["unshare", ...flags, "sh", "-c", `${setup} && exec "$@"`, "sh"];
}
