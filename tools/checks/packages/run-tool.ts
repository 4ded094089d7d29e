import { type ExecFileException, execFile } from "node:child_process";

const outputBytesMax = 32 * 1024 * 1024;
const timeoutMsDefault = 600_000; // the machine may be busy

export interface RunToolOptions {
  readonly cwd?: string;
  /** Replaces this process's environment. */
  readonly env?: NodeJS.ProcessEnv;
  readonly timeoutMs?: number;
}

/** Runs a program to completion and resolves with its stdout. Rejects with all of its output. */
export function runTool(
  command: string,
  args: readonly string[],
  { cwd, env = process.env, timeoutMs = timeoutMsDefault }: RunToolOptions = {},
): Promise<string> {
  const options = { cwd, env, timeout: timeoutMs, maxBuffer: outputBytesMax };
  return new Promise((resolve, reject) => {
    const child = execFile(command, args, options, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(failure([command, ...args], error, `${stdout}${stderr}`));
    });
    child.stdin?.end();
  });
}

function failure(line: readonly string[], error: ExecFileException, output: string): Error {
  const how = error.signal ? `was killed by ${error.signal}` : `exited with ${error.code}`;
  return new Error(`${line.join(" ")} ${how}\n${output}`, { cause: error });
}
