import { type ExecFileException, execFile } from "node:child_process";

const outputBytesMax = 32 * 1024 * 1024;
const timeoutMsDefault = 600_000; // others may need the machine, too

export interface RunToolOptions {
  readonly cwd?: string;
  /** In place of our own. */
  readonly env?: NodeJS.ProcessEnv;
  readonly timeoutMs?: number;
}

/** Runs a program to its end and resolves with what it printed; rejects with all of that. */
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
  const how = error.signal ? `ended by ${error.signal}` : `ended with ${error.code}`;
  return new Error(`${line.join(" ")} ${how}\n${output}`, { cause: error });
}
