import { type ChildProcess, spawn } from "node:child_process";

/**
 * All running child processes. They are killed by PID when this process exits, so none is orphaned
 * unless this process gets SIGKILL.
 */
const running = new Set<ChildProcess>();
let isWatching = false;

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
    // In a session of its own, the child gets no Ctrl-C, so this process can stop it in order. Linux
    // also shares the CPU between sessions first, so a busy test does not starve its nodes.
    detached: process.platform !== "win32",
    stdio: options.hasIpc ? ["pipe", "pipe", "pipe", "ipc"] : "pipe",
  });
  killChildrenOnExit();
  running.add(child);
  child.once("close", () => running.delete(child));
  return child;
}

function killChildrenOnExit(): void {
  if (isWatching) return;
  isWatching = true;
  const killAll = (): void => {
    for (const child of running) child.kill("SIGKILL");
  };
  process.once("exit", killAll);
  // A signal that has no handler ends the process without an "exit" event.
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.prependOnceListener(signal, () => {
      if (process.listenerCount(signal) > 0) return;
      killAll();
      process.kill(process.pid, signal);
    });
  }
}
