import type { ChildProcess } from "node:child_process";
import { createWriteStream } from "node:fs";
import { CLI } from "./checkout.js";
import { eachLine, parseObject } from "./lines.js";
import { type SpawnOptions, spawnScript } from "./spawn-script.js";

export interface NodeProcessOptions extends Omit<SpawnOptions, "script" | "args"> {
  /** @defaultValue this checkout's `lib/cli.cjs` */
  readonly cli?: string;
  /** The file that the process's output is appended to. */
  readonly logFile?: string;
  /** Called with the message of each JSON line on stderr. */
  readonly onLog?: (message: string) => void;
  /** Called with each JSON line on stdout. */
  readonly onEvent?: (event: Readonly<Record<string, unknown>>) => void;
}

export interface NodeExit {
  /** The exit code, or `null` if a signal ended the process. */
  readonly status: number | null;
  readonly signal: NodeJS.Signals | undefined;
  readonly stdout: string;
  readonly stderr: string;
}

const outputLinesMax = 200;
const streamCharsKept = 2 ** 20;
const waitTimeoutMs = 60_000;

/** One run of the `d-engine` command: an incarnation of a node, or any other subcommand. */
export class NodeProcess {
  readonly child: ChildProcess;
  readonly pid: number;
  /** Resolves when the process has exited and its output is complete. Never rejects. */
  readonly exited: Promise<NodeExit>;
  /** Holds at least the last 2^20 characters, as does `stderr`. */
  stdout = "";
  stderr = "";
  readonly #lines: string[] = [];
  readonly #events = new Set<unknown>();
  /** Called after each piece of output, and on exit. */
  readonly #waiters = new Set<() => void>();
  #exit: NodeExit | undefined;

  /** Runs `d-engine start` with JSON events and an info log. */
  static start(flags: readonly string[], options?: NodeProcessOptions): NodeProcess {
    return new NodeProcess(["start", "--json", "--log-level", "info", ...flags], options);
  }

  constructor(args: readonly string[], options: NodeProcessOptions = {}) {
    const { cli = CLI, logFile, onLog, onEvent, ...spawning } = options;
    this.child = spawnScript({ ...spawning, script: cli, args });
    if (this.child.pid === undefined) throw new Error(`cannot start ${cli}`);
    this.pid = this.child.pid;
    this.child.stdin?.on("error", () => undefined).end();
    const log = logFile === undefined ? undefined : createWriteStream(logFile, { flags: "a" });
    for (const name of ["stdout", "stderr"] as const) {
      const stream = this.child[name]!.setEncoding("utf8");
      eachLine(stream, (line) => {
        if (this.#lines.push(line) > outputLinesMax) this.#lines.shift();
        log?.write(`${line}\n`);
        const fields = parseObject(line);
        if (fields === undefined) return;
        if (name === "stderr") return onLog?.(String(fields.msg ?? ""));
        this.#events.add(fields.event);
        onEvent?.(fields);
      });
      stream.on("data", (text: string) => {
        if (this[name].length > 2 * streamCharsKept)
          this[name] = this[name].slice(-streamCharsKept);
        this[name] += text;
        this.#wake();
      });
    }
    this.exited = new Promise((resolve) => {
      this.child.once("close", (status, signal) => {
        log?.end(`--- ${Date.now()}: process ${this.pid} exited: ${signal ?? `code ${status}`}\n`);
        const { stdout, stderr } = this;
        this.#exit = { status, signal: signal ?? undefined, stdout, stderr };
        resolve(this.#exit);
        this.#wake();
      });
    });
  }

  get hasEnded(): boolean {
    return this.#exit !== undefined;
  }

  /** The most recent lines of both streams. */
  get output(): string {
    return this.#lines.join("\n");
  }

  /** Resolves once the node has reported that it is ready, with or without `--json`. */
  ready(timeoutMs?: number): Promise<this> {
    const isReady = () => this.#events.has("ready") || /npx d-engine status/.test(this.stdout);
    return this.#until('"ready"', isReady, timeoutMs);
  }

  /** Resolves once the node has emitted this JSON event: "listening", "ready" or "closed". */
  waitForEvent(event: string, timeoutMs?: number): Promise<this> {
    return this.#until(`"${event}"`, () => this.#events.has(event), timeoutMs);
  }

  /** Resolves once stdout or stderr matches `pattern`. */
  says(pattern: RegExp, timeoutMs?: number): Promise<this> {
    const matches = () => pattern.test(this.stdout) || pattern.test(this.stderr);
    return this.#until(String(pattern), matches, timeoutMs);
  }

  /** Sends a signal. Returns false if the process has exited. */
  signal(signal: NodeJS.Signals): boolean {
    return !this.hasEnded && this.child.kill(signal);
  }

  /** Sends a signal and waits for the process to exit. */
  kill(signal: NodeJS.Signals): Promise<NodeExit> {
    this.signal(signal);
    return this.exited;
  }

  /** Waits for the process to exit, and sends SIGKILL after `timeoutMs`. */
  async exitWithin(timeoutMs: number): Promise<NodeExit> {
    const late = setTimeout(() => this.signal("SIGKILL"), timeoutMs);
    return await this.exited.finally(() => clearTimeout(late));
  }

  /** Rejects with the output if the process exits first, or on timeout. */
  #until(what: string, isMet: () => boolean, timeoutMs = waitTimeoutMs): Promise<this> {
    return new Promise((resolve, reject) => {
      const end = (problem?: string): void => {
        clearTimeout(late);
        this.#waiters.delete(check);
        if (problem === undefined) resolve(this);
        else reject(new Error(`${problem}:\n${this.output}`));
      };
      const check = (): void => {
        const exit = this.#exit;
        if (isMet()) end();
        else if (exit) end(`exited with ${exit.signal ?? `code ${exit.status}`} before ${what}`);
      };
      const late = setTimeout(() => end(`no ${what} within ${timeoutMs} ms`), timeoutMs);
      this.#waiters.add(check);
      check();
    });
  }

  #wake(): void {
    for (const check of this.#waiters) check();
  }
}
