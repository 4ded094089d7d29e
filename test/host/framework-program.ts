import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, type TestContext } from "vitest";
import { freePort } from "../../tools/harness/index.ts";
import { ended } from "./shared-processes.ts";

const root = join(import.meta.dirname, "..", "..");
const prelude = `import { once } from "node:events";
  import { createServer } from "node:http";
  import { SharedEngine } from "d-engine";
  import { onlyOne, runAsLeader, schedule } from "d-engine/coordination";
  import { runInBackground, startEngine } from "d-engine/framework";
  import { queue } from "d-engine/jobs";`;

export const WITH_BULLMQ = `const bullmq = await import("bullmq");
  const { bullmqBackend } = await import("d-engine/adapters/bullmq");
  bullmq.setDefaultBackendFactory(bullmqBackend(client));`;

interface ProgramOptions {
  readonly env?: NodeJS.ProcessEnv;
  /** The program's path in its project, and its arguments. It runs in its own folder. */
  readonly argv?: readonly string[];
}

/** Runs a program in a process of its own, because `d-engine/framework` takes over the signals. */
export async function runProgram(
  { onTestFinished }: TestContext,
  code: string,
  { env, argv: [name = "main.mjs", ...args] = [] }: ProgramOptions = {},
) {
  const project = realpathSync(mkdtempSync(join(tmpdir(), "framework-")));
  const file = join(project, name);
  mkdirSync(join(project, "node_modules"));
  symlinkSync(root, join(project, "node_modules", "d-engine"));
  symlinkSync(join(root, "node_modules", "bullmq"), join(project, "node_modules", "bullmq"));
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, prelude + code);
  const child = spawn(process.execPath, [file, ...args], {
    cwd: dirname(file),
    env: { ...process.env, FORCE_COLOR: undefined, PORT: String(await freePort()), ...env },
  });
  const printed = { stdout: "", stderr: "" };
  child.stdout.on("data", (chunk) => (printed.stdout += chunk));
  child.stderr.on("data", (chunk) => (printed.stderr += chunk));
  onTestFinished(async () => {
    await ended(child, "SIGKILL");
    rmSync(project, { recursive: true, force: true });
  });
  const prints = async (pattern: RegExp): Promise<string> => {
    await expect.poll(() => printed.stdout + printed.stderr).toMatch(pattern);
    return pattern.exec(printed.stdout + printed.stderr)![0];
  };
  return { project, child, prints, result: ended(child).then((code) => ({ code, ...printed })) };
}
