import { type ChildProcessByStdio, spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { exampleTimeoutMs, type Outcome } from "./example-host.ts";

/**
 * Commands that need their own process because they run for a long time or spawn children. All
 * others are forwarded to the command server.
 */
const processes = "start|watch|lock|elect";

/**
 * Installs shims for `d-engine`, `node` and `npx`. The `npx` shim skips npm's one-second startup.
 */
export function installCommands(folder: string, cli: string): void {
  mkdirSync(folder, { recursive: true });
  const forward = join(import.meta.dirname, "forward-main.mjs");
  const node = `"${process.execPath}"`;
  const npx = `case "$1" in\n  d-engine|node) "$@";;\n  *) echo "npx $1: not for examples" >&2; exit 1;;\nesac`;
  for (const [name, script] of [
    [
      "d-engine",
      `case "$1" in\n  ${processes}) exec ${node} "${cli}" "$@";;\n  *) exec ${node} "${forward}" "$LANE_SOCKET" "$@";;\nesac`,
    ],
    ["node", `exec ${node} "$@"`],
    ["npx", npx],
  ] as const) {
    writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
}

/** The folder, commands and environment that a script runs with. */
export interface ShellOptions {
  readonly folder: string;
  /** The folder filled by `installCommands`. */
  readonly commands: string;
  readonly environment: Readonly<Record<string, string>>;
}

/**
 * One shell for a group of scripts, so that variables and jobs persist as in a reader's terminal.
 */
export class Shell {
  readonly #options: ShellOptions;
  #child: ChildProcessByStdio<Writable, Readable, null> | undefined;
  #scripts = 0;
  /** Called when a script finishes or the shell exits. */
  #onStep: () => void = () => undefined;
  /** How the shell exited, if it has. */
  #exit: string | undefined;

  constructor(options: ShellOptions) {
    this.#options = options;
  }

  /** Runs a script. The first failing command ends it and the shell. Never rejects. */
  async run(code: string): Promise<Outcome> {
    const shell = this.#running();
    if (this.#exit !== undefined) return { output: "", error: "an earlier script failed" };
    // Use files, because a background job would keep a pipe open for as long as it runs.
    const base = `${this.#options.folder}.${++this.#scripts}`;
    const [script, out, err] = [`${base}.sh`, `${base}.out`, `${base}.err`];
    writeFileSync(script, code);
    const timer = setTimeout(() => this.close(), exampleTimeoutMs);
    await new Promise<void>((resolve) => {
      this.#onStep = resolve;
      shell.stdin.write(`. "${script}" < /dev/null > "${out}" 2> "${err}"\necho done\n`);
    });
    clearTimeout(timer);
    const output = readFileSync(out, "utf8");
    if (this.#exit === undefined) return { output };
    return { output, error: `${this.#exit}\n${output}${readFileSync(err, "utf8")}` };
  }

  /** Kills the shell and everything that it started. */
  close(): void {
    if (this.#child?.pid === undefined) return;
    try {
      process.kill(-this.#child.pid, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }

  #running(): ChildProcessByStdio<Writable, Readable, null> {
    const { folder, commands, environment } = this.#options;
    if (this.#child !== undefined) return this.#child;
    const child = spawn("sh", ["-es"], {
      cwd: folder,
      detached: true, // own process group, so that `close` can kill its children too
      env: { ...process.env, ...environment, PATH: `${commands}${delimiter}${process.env.PATH}` },
      stdio: ["pipe", "pipe", "ignore"],
    });
    child.stdout.on("data", () => this.#onStep());
    child.stdin.on("error", () => undefined); // reported by the exit handler
    child.once("exit", (code, signal) => {
      this.#exit = `ended with ${signal ?? `code ${code}`}`;
      this.#onStep();
    });
    this.#child = child;
    return child;
  }
}
