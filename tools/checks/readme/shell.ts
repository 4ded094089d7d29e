import { type ChildProcessByStdio, spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { exampleTimeoutMs, type Outcome } from "./example-host.js";

/** Commands that outlive a line, or start others; all else is done by the process of the lane. */
const processes = "start|watch|lock|elect";

/** What a reader has after an installation: `d-engine`, and npx without npm's own second of start-up. */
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

/** Where a script runs, and what it finds there. */
export interface ShellPlace {
  readonly folder: string;
  /** From `installCommands`. */
  readonly commands: string;
  readonly environment: Readonly<Record<string, string>>;
}

/** One shell for the scripts of a scene, as a reader has one: with its variables and its jobs. */
export class Shell {
  readonly #place: ShellPlace;
  #child: ChildProcessByStdio<Writable, Readable, null> | undefined;
  #scripts = 0;
  /** Called when a script is done, or the shell has ended. */
  #onStep: () => void = () => undefined;
  /** How the shell ended, if it has. */
  #exit: string | undefined;

  constructor(place: ShellPlace) {
    this.#place = place;
  }

  /** Stops at the first command that fails, and the shell with it. Never rejects. */
  async run(code: string): Promise<Outcome> {
    const shell = this.#running();
    if (this.#exit !== undefined) return { output: "", error: "an earlier script failed" };
    // Files and no pipes: what is left in the background may hold a pipe for as long as it runs.
    const base = `${this.#place.folder}.${++this.#scripts}`;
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

  /** Ends the shell, and all that it has started. */
  close(): void {
    if (this.#child?.pid === undefined) return;
    try {
      process.kill(-this.#child.pid, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }

  #running(): ChildProcessByStdio<Writable, Readable, null> {
    const { folder, commands, environment } = this.#place;
    if (this.#child !== undefined) return this.#child;
    const child = spawn("sh", ["-es"], {
      cwd: folder,
      detached: true, // a group of its own, with all that it starts
      env: { ...process.env, ...environment, PATH: `${commands}${delimiter}${process.env.PATH}` },
      stdio: ["pipe", "pipe", "ignore"],
    });
    child.stdout.on("data", () => this.#onStep());
    child.stdin.on("error", () => undefined); // told by its exit
    child.once("exit", (code, signal) => {
      this.#exit = `ended with ${signal ?? `code ${code}`}`;
      this.#onStep();
    });
    this.#child = child;
    return child;
  }
}
