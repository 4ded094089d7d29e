import type { ChildProcess } from "node:child_process";
import { EngineError } from "../../base/errors.ts";

/** A command's exit code, or the signal that killed it. */
export interface CommandEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface GroupOptions {
  readonly env: NodeJS.ProcessEnv;
  /** Keeps the command in this process's group, and thus in the terminal's foreground. */
  readonly foreground: boolean;
}

/** A running command and the processes that it has started. */
export interface ProcessGroup {
  /** Whether the command runs in its own process group, which the terminal's signals do not reach. */
  readonly isOwn: boolean;
  /**
   * Resolves when the command exits, even if other processes in its group are still running.
   * Rejects with `INVALID_REQUEST` if it cannot be started.
   */
  readonly commandEnd: Promise<CommandEnd>;
  /** Whether the group still has live processes after the command has exited. */
  readonly hasOthers: boolean;
  /** Sends a signal to every process in the group. Does nothing if the group is empty. */
  send(signal: NodeJS.Signals): void;
  /** Call this after the whole group has exited, or if it failed to start. */
  release(): void;
}

export function endOf(child: ChildProcess, program: string): Promise<CommandEnd> {
  return new Promise((resolve, reject) => {
    child.on("error", (cause: NodeJS.ErrnoException) => {
      // "error" also fires when a signal cannot be sent, and then the command is still running.
      if (child.pid === undefined) reject(cannotRun(program, cause));
    });
    child.on("exit", (code, signal) => resolve({ code, signal }));
  });
}

export function cannotRun(program: string, cause: NodeJS.ErrnoException): EngineError {
  const why = cause.code === "ENOENT" ? "command not found" : cause.message;
  return new EngineError("INVALID_REQUEST", `cannot run ${program}: ${why}`, { cause });
}
