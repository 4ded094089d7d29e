import type { ChildProcess } from "node:child_process";
import { createWriteStream } from "node:fs";
import { eachLine } from "./lines.ts";
import { type SpawnOptions, spawnCommand } from "./spawn-script.ts";
import { until } from "./until.ts";

export interface ProgramOptions extends SpawnOptions {
  /** The file that the program's output is appended to. */
  readonly logFile?: string;
  readonly onStdout?: (line: string) => void;
  readonly onStderr?: (line: string) => void;
}

export interface Exit {
  /** The exit code, or `null` if a signal ended the process. */
  readonly status: number | null;
  readonly signal: NodeJS.Signals | undefined;
  readonly stdout: string;
  readonly stderr: string;
}

const outputLinesMax = 200;
const streamCharsKept = 2 ** 20;
const waitTimeoutMs = 60_000;

/** A child process and its output. It is killed when it is disposed, or when this process exits. */
export class Program implements AsyncDisposable {
  readonly child: ChildProcess;
  readonly pid: number;
  /** Resolves when the process has exited and its output is complete. Never rejects. */
  readonly exited: Promise<Exit>;
  /** Holds at least the last 2^20 characters, as does `stderr`. */
  stdout = "";
  stderr = "";
  readonly #killSignal: NodeJS.Signals;
  readonly #lines: string[] = [];
  /** Called after each piece of output, and on exit. */
  readonly #waiters = new Set<() => void>();
  #exit: Exit | undefined;

  constructor(command: readonly string[], options: ProgramOptions = {}) {
    const { logFile, onStdout, onStderr, killSignal = "SIGKILL" } = options;
    this.#killSignal = killSignal;
    this.child = spawnCommand(command, options);
    // A failed start throws below. Other errors mean that the process is gone, which `exited` shows.
    for (const emitter of [this.child, this.child.stdin]) emitter?.on("error", () => undefined);
    if (this.child.pid === undefined) throw new Error(`cannot start ${command.join(" ")}`);
    this.pid = this.child.pid;
    const log = logFile === undefined ? undefined : createWriteStream(logFile, { flags: "a" });
    for (const name of ["stdout", "stderr"] as const) {
      const stream = this.child[name]!.setEncoding("utf8");
      eachLine(stream, (line) => {
        if (this.#lines.push(line) > outputLinesMax) this.#lines.shift();
        log?.write(`${line}\n`);
        (name === "stdout" ? onStdout : onStderr)?.(line);
      });
      stream.on("data", (text: string) => {
        if (this[name].length > 2 * streamCharsKept)
          this[name] = this[name].slice(-streamCharsKept);
        this[name] += text;
        this.#wake();
      });
    }
    this.exited = closed(this.child).then(() => {
      const { exitCode: status, signalCode: signal } = this.child;
      this.#exit = {
        status,
        signal: signal ?? undefined,
        stdout: this.stdout,
        stderr: this.stderr,
      };
      log?.end(`--- ${Date.now()}: process ${this.pid} exited: ${this.#how}\n`);
      this.#wake();
      return this.#exit;
    });
  }

  get hasEnded(): boolean {
    return this.#exit !== undefined;
  }

  /** The most recent lines of both streams. */
  get output(): string {
    return this.#lines.join("\n");
  }

  /** Says how the process has exited, with the end of its stderr. */
  get exitMessage(): string {
    return `process ${this.pid} exited with ${this.#how}: ${this.stderr.slice(-16_384)}`;
  }

  /** Resolves once stdout or stderr matches `pattern`. */
  says(pattern: RegExp, timeoutMs?: number): Promise<this> {
    const matches = () => pattern.test(this.stdout) || pattern.test(this.stderr);
    return this.untilOutput(String(pattern), matches, timeoutMs);
  }

  /** Polls a server until it is ready. If it exits or takes too long, ends it and rejects. */
  async untilServing(isReady: () => Promise<boolean>, timeoutMs?: number): Promise<this> {
    try {
      await until("the server to start", () => this.hasEnded || isReady(), timeoutMs);
      if (this.hasEnded) throw new Error(`exited with ${this.#how}`);
      return this;
    } catch (cause) {
      await this.kill();
      const problem = `${this.child.spawnfile} did not start: ${(cause as Error).message}`;
      throw new Error(`${problem}\n${this.output}`, { cause });
    }
  }

  /** Sends a signal. Returns false if the process has exited. */
  signal(signal: NodeJS.Signals): boolean {
    return !this.hasEnded && this.child.kill(signal);
  }

  /** Sends a signal and waits for the process to exit. */
  kill(signal = this.#killSignal): Promise<Exit> {
    this.signal(signal);
    return this.exited;
  }

  /** Waits for the process to exit, and sends SIGKILL after `timeoutMs`. */
  async exitWithin(timeoutMs: number): Promise<Exit> {
    const late = setTimeout(() => this.signal("SIGKILL"), timeoutMs);
    return await this.exited.finally(() => clearTimeout(late));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }

  /** Checks after each piece of output. Rejects if the process exits first, or on timeout. */
  protected untilOutput(
    what: string,
    isMet: () => boolean,
    timeoutMs = waitTimeoutMs,
  ): Promise<this> {
    return new Promise((resolve, reject) => {
      const end = (problem?: string): void => {
        clearTimeout(late);
        this.#waiters.delete(check);
        if (problem === undefined) resolve(this);
        else reject(new Error(`${problem}:\n${this.output}`));
      };
      const check = (): void => {
        if (isMet()) end();
        else if (this.hasEnded) end(`exited with ${this.#how} before ${what}`);
      };
      const late = setTimeout(() => end(`no ${what} within ${timeoutMs} ms`), timeoutMs);
      this.#waiters.add(check);
      check();
    });
  }

  get #how(): string {
    return this.child.signalCode ?? `code ${this.child.exitCode}`;
  }

  #wake(): void {
    for (const check of this.#waiters) check();
  }
}

/** Node.js emits no "close" after the parent has called `disconnect` (nodejs/node#19433). */
function closed(child: ChildProcess): Promise<unknown> {
  const next = (emitter: NodeJS.EventEmitter, event: string) =>
    new Promise((resolve) => emitter.once(event, resolve));
  return Promise.all([
    next(child, "exit"),
    next(child.stdout!, "close"),
    next(child.stderr!, "close"),
    child.connected && next(child, "disconnect"),
  ]);
}
