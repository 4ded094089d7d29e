import { type ChildProcess, spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { thisPlatform } from "../../platform/this-platform.ts";
import { type CommandEnd, endOf, type GroupOptions, type ProcessGroup } from "./process-group.ts";

/**
 * A command and its descendants. They run in their own process group, so that each receives a
 * signal only once (from us, not also from the terminal). Processes that start a new session, such
 * as daemons, leave the group. In foreground mode, only the command itself is tracked.
 */
export class UnixProcessGroup implements ProcessGroup {
  readonly #child: ChildProcess;
  readonly #guard: GroupGuard | undefined;
  readonly isOwn: boolean;
  readonly commandEnd: Promise<CommandEnd>;

  constructor([program = "", ...args]: readonly string[], { env, foreground }: GroupOptions) {
    this.isOwn = !foreground;
    const guard = this.isOwn ? startGuard() : undefined;
    this.#child = spawn(program, args, { stdio: "inherit", env, detached: this.isOwn });
    if (this.#child.pid !== undefined) guard?.watch(this.#child.pid);
    this.#guard = guard;
    this.commandEnd = endOf(this.#child, program);
  }

  release(): void {
    this.#guard?.release();
  }

  get #id(): number | undefined {
    return this.isOwn ? this.#child.pid : undefined;
  }

  send(signal: NodeJS.Signals): void {
    if (this.#id === undefined) this.#child.kill(signal);
    else signalGroup(this.#id, signal);
  }

  get hasOthers(): boolean {
    return this.#id !== undefined && signalGroup(this.#id, 0) && !isDeadGroup(this.#id);
  }
}

function signalGroup(id: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-id, signal);
  } catch (error) {
    // EPERM means that a process exists but belongs to another user, as under sudo.
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** Whether only zombies remain in the group. Containers without an init never reap them. */
function isDeadGroup(id: number): boolean {
  if (!thisPlatform().hasProc) return false;
  const states = processIds().flatMap((pid) => {
    const { state, group } = statOf(pid);
    return group === id ? [state] : [];
  });
  return states.length > 0 && states.every((state) => state === "Z" || state === "X");
}

function processIds(): readonly string[] {
  try {
    return readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  } catch {
    // Without /proc, assume that every process is alive.
    return [];
  }
}

function statOf(pid: string): { state?: string | undefined; group?: number } {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The process name before these fields may contain any character, even parentheses.
    const [state, , group] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return { state, group: Number(group) };
  } catch {
    // The process has exited in the meantime.
    return {};
  }
}

/** Kills a process group if this process dies first, even by SIGKILL. */
interface GroupGuard {
  watch(groupId: number): void;
  /** Stops the guard process after the group has exited. */
  release(): void;
}

/**
 * The guard script. It reads the process group ID from stdin, then kills the group if the pipe
 * closes before a second line arrives.
 */
const SCRIPT = `read -r id || exit
read -r _ && exit
kill -s TERM -- "-$id"
sleep 3
kill -s KILL -- "-$id"`;

/**
 * Starts the guard process. Call this before starting the process group, to minimize the time that
 * the group is unguarded. On a machine without a shell, the guard does nothing.
 */
function startGuard(): GroupGuard {
  const shell = spawn("/bin/sh", ["-c", SCRIPT], {
    stdio: ["pipe", "ignore", "ignore"],
    // Keep terminal signals away from the guard.
    detached: true,
  });
  shell.on("error", () => undefined);
  shell.stdin.on("error", () => undefined);
  shell.unref();
  return {
    watch: (groupId) => void shell.stdin.write(`${groupId}\n`),
    release: () => void shell.stdin.end("ended\n"),
  };
}
