import { execFile, spawnSync } from "node:child_process";

const outputBytesMax = 16 * 1024 * 1024;

interface RunOptions {
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly timeoutMs: number;
}

/** The result of one check, as reported by a client in another language. */
interface Check {
  readonly name: string;
  /** `null` if the check passed. */
  readonly problem: string | null;
}

/** Whether the program is on PATH. */
export function isOnPath(name: string): boolean {
  return spawnSync("sh", ["-c", `command -v "${name}"`], { stdio: "ignore" }).status === 0;
}

/** Runs a tool to completion. Throws with its output if it fails. */
export function runTool(command: string, args: readonly string[], options: RunOptions): string {
  const result = run(command, args, options);
  if (result.status !== 0) throw failed(command, args, result);
  return result.stdout;
}

/**
 * Runs a client that prints one `{"name", "problem"}` per line, and returns the check names. Throws
 * if any check failed or the client crashed.
 */
export function runClient(command: string, args: readonly string[], options: RunOptions): string[] {
  return passedChecks(command, args, run(command, args, options));
}

/** Like `runClient`, but asynchronous, so that a node in this process can keep serving. */
export async function runClientAsync(
  command: string,
  args: readonly string[],
  options: RunOptions,
): Promise<string[]> {
  const ended = await new Promise<Ended>((resolve) => {
    execFile(command, args, settings(options), (error, stdout, stderr) => {
      if (error === null) return resolve({ stdout, stderr, status: 0, signal: null });
      const status = typeof error.code === "number" ? error.code : null;
      resolve({ stdout, stderr, status, signal: error.signal ?? null, error });
    });
  });
  return passedChecks(command, args, ended);
}

function passedChecks(command: string, args: readonly string[], result: Ended): string[] {
  const lines = result.stdout.split("\n").filter((line) => line.startsWith("{"));
  const checks = lines.map((line) => JSON.parse(line) as Check);
  const problems = checks.filter(({ problem }) => problem !== null);
  if (problems.length > 0) {
    throw new Error(problems.map(({ name, problem }) => `${name}:\n${problem}`).join("\n"));
  }
  if (result.status !== 0) throw failed(command, args, result);
  return checks.map(({ name }) => name);
}

/** Reports a skipped test on stderr, so that the skip is never silent. */
export function reportSkipped(what: string, why: string): void {
  process.stderr.write(`interop with ${what} skipped: ${why}\n`);
}

/** A program's exit status and output. */
interface Ended {
  readonly stdout: string;
  readonly stderr: string;
  readonly status: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly error?: Error;
}

function run(command: string, args: readonly string[], options: RunOptions): Ended {
  return spawnSync(command, args, settings(options));
}

function settings({ cwd, env, timeoutMs }: RunOptions) {
  return {
    cwd,
    env: { ...process.env, ...env },
    encoding: "utf8",
    timeout: timeoutMs,
    maxBuffer: outputBytesMax,
  } as const;
}

function failed(
  command: string,
  args: readonly string[],
  { status, signal, stdout, stderr, error }: Ended,
): Error {
  const how = error?.message ?? (signal === null ? `exit code ${status}` : `killed by ${signal}`);
  return new Error(`${command} ${args.join(" ")}: ${how}\n${stdout}${stderr}`);
}
