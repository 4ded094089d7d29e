import { type ChildProcess, spawn } from "node:child_process";

/**
 * All running child processes. They are killed by PID when this process exits, so none is orphaned
 * unless this process gets SIGKILL.
 */
const running = new Set<ChildProcess>();
let watching = false;

export interface SpawnOptions {
  /** A command prefix, for example to enter a network namespace. */
  readonly prefix: readonly string[];
  /** Options for the Node.js runtime. */
  readonly execArgs?: readonly string[];
  readonly script: string;
  readonly args: readonly string[];
}

/** Starts a script with the current Node.js and piped stdio. */
export function spawnScript({ prefix, execArgs = [], script, args }: SpawnOptions): ChildProcess {
  watch();
  const [command, ...rest] = [...prefix, process.execPath, ...execArgs, script, ...args];
  // Own process group, so Ctrl-C reaches only this process, which stops its children in order.
  const child = spawn(command!, rest, { detached: true, stdio: ["pipe", "pipe", "pipe"] });
  running.add(child);
  child.once("close", () => running.delete(child));
  return child;
}

/** Kills all running child processes. */
export function killAll(): void {
  for (const child of running) child.kill("SIGKILL");
}

function watch(): void {
  if (watching) return;
  watching = true;
  process.once("exit", killAll);
}
