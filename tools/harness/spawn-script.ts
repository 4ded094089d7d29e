import {
  type ChildProcess,
  type SpawnOptions as NodeSpawnOptions,
  spawn,
} from "node:child_process";

/**
 * All running child processes. They are killed by PID when this process exits, so none is orphaned
 * unless this process gets SIGKILL.
 */
const running = new Map<ChildProcess, NodeJS.Signals>();
let isWatching = false;

export interface SpawnOptions extends Pick<NodeSpawnOptions, "cwd" | "env" | "uid" | "gid"> {
  /** A command prefix, for example to enter a network namespace. */
  readonly prefix?: readonly string[];
  /** Opens an IPC channel to the child. */
  readonly hasIpc?: boolean;
  /** Ends the child when this process exits. @defaultValue "SIGKILL" */
  readonly killSignal?: NodeJS.Signals;
}

export interface ScriptOptions extends SpawnOptions {
  readonly script: string;
  readonly args: readonly string[];
  /** @defaultValue the current Node.js binary */
  readonly node?: string;
  /** Options for the Node.js runtime. */
  readonly execArgs?: readonly string[];
}

/** Returns the command line that runs a script. */
export function commandOf(options: ScriptOptions): string[] {
  const { script, args, node = process.execPath, execArgs = [] } = options;
  return [node, ...execArgs, script, ...args];
}

/** Starts a script with piped stdio. */
export function spawnScript(options: ScriptOptions): ChildProcess {
  return spawnCommand(commandOf(options), options);
}

/** Starts a program with piped stdio. */
export function spawnCommand(command: readonly string[], options: SpawnOptions): ChildProcess {
  const { prefix = [], cwd, env, uid, gid, killSignal = "SIGKILL" } = options;
  const [program, ...args] = [...prefix, ...command];
  const child = spawn(program!, args, {
    ...{ cwd, env, uid, gid },
    // In a session of its own, the child gets no Ctrl-C, so this process can stop it in order. Linux
    // also shares the CPU between sessions first, so a busy test does not starve its nodes.
    detached: process.platform !== "win32",
    stdio: options.hasIpc ? ["pipe", "pipe", "pipe", "ipc"] : "pipe",
  });
  killChildrenOnExit();
  running.set(child, killSignal);
  child.once("exit", () => running.delete(child));
  return child;
}

function killChildrenOnExit(): void {
  if (isWatching) return;
  isWatching = true;
  const killAll = (): void => {
    for (const [child, signal] of running) child.kill(signal);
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
