import { type ChildProcess, spawn } from "node:child_process";
import { createRequire } from "node:module";
import { endProcessTree } from "./end-process-tree.ts";
import { type CommandEnd, endOf, type GroupOptions, type ProcessGroup } from "./process-group.ts";
import { windowsCommand } from "./windows-command.ts";

/**
 * A command and its descendants on Windows. They share our console, so they get Ctrl-C and
 * Ctrl-Break from there. Windows has no other way to ask a process to stop, so SIGTERM ends the whole
 * tree at once. Descendants that outlive a command that exits by itself are not tracked.
 */
export class WindowsProcessTree implements ProcessGroup {
  readonly isOwn = false;
  readonly commandEnd: Promise<CommandEnd>;
  readonly #child: ChildProcess;
  readonly #guard: ChildProcess;
  readonly #startedMs = Date.now();
  #isEnding = false;

  /** @throws EngineError `INVALID_REQUEST` if the program is missing or cannot take an argument */
  constructor([program = "", ...given]: readonly string[], { env }: GroupOptions) {
    const { file, args, windowsVerbatimArguments } = windowsCommand(program, given, env);
    this.#guard = startGuard();
    this.#child = spawn(file, args, { stdio: "inherit", env, windowsVerbatimArguments });
    const { pid } = this.#child;
    if (pid !== undefined) this.#guard.stdin?.write(`${pid} ${this.#startedMs}\n`);
    this.commandEnd = endOf(this.#child, program);
  }

  /** The command may exit before the rest of its tree has been ended. */
  get hasOthers(): boolean {
    return this.#isEnding;
  }

  send(signal: NodeJS.Signals): void {
    const { pid, exitCode, signalCode } = this.#child;
    if (signal !== "SIGTERM" && signal !== "SIGKILL") return;
    if (pid === undefined || this.#isEnding || exitCode !== null || signalCode !== null) return;
    this.#isEnding = true;
    void endProcessTree({ pid, startedMs: this.#startedMs, isRunning: true }).finally(() => {
      this.#child.kill();
      this.#isEnding = false;
    });
  }

  release(): void {
    this.#guard.stdin?.end("ended\n");
  }
}

/** Starts the process that ends the tree if we die first; see `tree-guard.ts`. */
function startGuard(): ChildProcess {
  const script = createRequire(import.meta.url).resolve("./tree-guard.ts");
  // Windows ends our other children with us, and sends them our console's signals.
  const guard = spawn(process.execPath, [script], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
    windowsHide: true,
  });
  // Without a guard, the command still runs.
  guard.on("error", () => undefined).unref();
  guard.stdin?.on("error", () => undefined);
  return guard;
}
