import { type ChildProcess, spawnSync } from "node:child_process";
import type { SharedConfig } from "../../src/host/shared/shared-engine.ts";
import { eachLine, spawnScript } from "../../tools/harness/index.ts";

/** One JSON line printed by a test process. */
export interface SharedLine {
  readonly pid: number;
  readonly started?: "host" | "guest";
  readonly added?: number;
  /** Set for a write whose outcome is unknown. */
  readonly unknown?: number;
  readonly wrote?: string;
  readonly leads?: boolean;
  readonly read?: string | null;
  readonly blocks?: boolean;
  readonly closed?: boolean;
}

const script = `${import.meta.dirname}/shared-worker.mjs`;

/** Runs copies of `shared-worker.mjs` that share a directory. */
export class SharedProcesses implements AsyncDisposable {
  readonly lines: SharedLine[] = [];
  readonly errors: string[] = [];
  readonly #directory: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #children: ChildProcess[] = [];

  constructor(directory: string, settings: Partial<SharedConfig> = {}) {
    this.#directory = directory;
    this.#env = { ...process.env, SHARED_SETTINGS: JSON.stringify(settings) };
  }

  start(...tasks: readonly string[]): ChildProcess {
    return this.startAs({}, ...tasks);
  }

  startAs(
    user: { readonly uid?: number; readonly gid?: number },
    ...tasks: string[]
  ): ChildProcess {
    const child = spawnScript({
      script,
      args: [this.#directory, ...tasks],
      ...user,
      env: this.#env,
    });
    this.#children.push(child);
    eachLine(child.stdout!, (line) => this.lines.push(JSON.parse(line)));
    eachLine(child.stderr!, (line) => this.errors.push(line));
    return child;
  }

  /** Returns the lines that have the field `name`. */
  having(name: keyof SharedLine): readonly SharedLine[] {
    return this.lines.filter((line) => line[name] !== undefined);
  }

  /** The number of acknowledged increments across all processes. */
  get added(): number {
    return this.having("added").length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#children.map((child) => ended(child, "SIGKILL")));
  }
}

const nobody = { uid: 65_534, gid: 65_534 };

/**
 * Returns another user to run processes as, or `undefined` if we are not root or that user cannot
 * read the code.
 */
export function anotherUser(): typeof nobody | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const { status } = spawnSync(process.execPath, ["--check", script], nobody);
  return status === 0 ? nobody : undefined;
}

/** Sends `signal`, if given, and resolves to the exit code once the process has exited. */
export function ended(child: ChildProcess, signal?: NodeJS.Signals): Promise<number | null> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve(child.exitCode);
  return new Promise((resolve) => {
    child.once("close", (code) => resolve(code));
    if (signal !== undefined) child.kill(signal);
  });
}
