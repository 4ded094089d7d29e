import { type ChildProcess, spawn } from "node:child_process";

/**
 * All running child processes. They are killed by PID when this process exits, so none is orphaned
 * unless this process gets SIGKILL.
 */
const running = new Set<ChildProcess>();
process.once("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export interface SpawnOptions {
  readonly script: string;
  readonly args: readonly string[];
  /** A command prefix, for example to enter a network namespace. */
  readonly prefix?: readonly string[];
  /** @defaultValue the current Node.js binary */
  readonly node?: string;
  /** Options for the Node.js runtime. */
  readonly execArgs?: readonly string[];
  /** @defaultValue the environment of this process */
  readonly env?: NodeJS.ProcessEnv;
  /** Opens an IPC channel to the child. */
  readonly hasIpc?: boolean;
}

/** Starts a script with piped stdio. */
export function spawnScript(options: SpawnOptions): ChildProcess {
  const { script, args, prefix = [], node = process.execPath, execArgs = [], env } = options;
  const [command, ...rest] = [...prefix, node, ...execArgs, script, ...args];
  const child = spawn(command!, rest, {
    env,
    // A program that handles Ctrl-C stops its children in order, so the signal must not reach them.
    detached: process.listenerCount("SIGINT") > 0,
    stdio: options.hasIpc ? ["pipe", "pipe", "pipe", "ipc"] : "pipe",
  });
  running.add(child);
  child.once("close", () => running.delete(child));
  return child;
}
