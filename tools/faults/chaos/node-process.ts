import type { ChildProcess } from "node:child_process";
import { createWriteStream, type WriteStream } from "node:fs";
import { join } from "node:path";
import { spawnScript } from "./child-processes.js";
import { eachLine, parseObject } from "./lines.js";

export interface NodeProcessOptions {
  /** The root of a built checkout. */
  readonly root: string;
  readonly prefix: readonly string[];
  /** Options for the Node.js runtime. */
  readonly execArgs: readonly string[];
  /** Options for `d-engine start`. */
  readonly args: readonly string[];
  /** The file that the process's output is appended to. */
  readonly logFile: string;
  /** Called with each log message. */
  readonly onLog: (message: string) => void;
  /** Called with each JSON line on stdout. */
  readonly onEvent: (event: Readonly<Record<string, unknown>>) => void;
}

export interface NodeExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

const outputLinesMax = 200;

/** One incarnation of a node, started through the CLI. */
export class NodeProcess {
  readonly pid: number;
  /** Resolves when the process has exited. Never rejects. */
  readonly exited: Promise<NodeExit>;
  readonly #child: ChildProcess;
  readonly #log: WriteStream;
  readonly #output: string[] = [];
  readonly #waiting = new Map<string, () => void>();
  readonly #emitted = new Set<string>();
  readonly #onEvent: NodeProcessOptions["onEvent"];
  #hasEnded = false;

  constructor(options: NodeProcessOptions) {
    const { root, prefix, execArgs, args, logFile, onLog, onEvent } = options;
    this.#onEvent = onEvent;
    const script = join(root, "packages", "d-engine", "bin", "d-engine.js");
    const always = ["start", "--json", "--log-level", "info"];
    this.#child = spawnScript({ prefix, execArgs, script, args: [...always, ...args] });
    if (this.#child.pid === undefined) throw new Error(`cannot start ${script}`);
    this.pid = this.#child.pid;
    this.#child.stdin?.on("error", () => undefined).end();
    this.#log = createWriteStream(logFile, { flags: "a" });
    this.exited = new Promise((resolve) => {
      this.#child.once("close", (code, signal) => {
        this.#hasEnded = true;
        this.#log.end(
          `--- ${Date.now()}: process ${this.pid} exited: ${signal ?? `code ${code}`}\n`,
        );
        resolve({ code, signal });
      });
    });
    eachLine(this.#child.stdout!, (line) => this.#onStdoutLine(line));
    eachLine(this.#child.stderr!, (line) => {
      this.#keep(line);
      onLog(String(parseObject(line)?.msg ?? ""));
    });
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** The most recent lines of output. */
  get output(): string {
    return this.#output.join("\n");
  }

  /** Resolves once the node has emitted this event: "listening", "ready" or "closed". */
  async waitForEvent(event: string, timeoutMs: number): Promise<void> {
    if (this.#emitted.has(event)) return;
    const said = new Promise<void>((resolve) => this.#waiting.set(event, resolve));
    const ended = this.exited.then(({ code, signal }) => {
      throw new Error(`exited with ${signal ?? `code ${code}`} before "${event}":\n${this.output}`);
    });
    const late = new Promise<never>((_, reject) => {
      setTimeout(
        () => reject(new Error(`no "${event}" event within ${timeoutMs} ms:\n${this.output}`)),
        timeoutMs,
      ).unref();
    });
    await Promise.race([said, late, ended]);
  }

  /** Sends a signal. Returns false if the process has exited. */
  signal(signal: NodeJS.Signals): boolean {
    return !this.#hasEnded && this.#child.kill(signal);
  }

  #onStdoutLine(line: string): void {
    this.#keep(line);
    const waitForEvent = parseObject(line);
    if (waitForEvent === undefined) return;
    this.#onEvent(waitForEvent);
    const { event } = waitForEvent;
    if (typeof event !== "string") return;
    this.#emitted.add(event);
    this.#waiting.get(event)?.();
    this.#waiting.delete(event);
  }

  #keep(line: string): void {
    this.#output.push(line);
    if (this.#output.length > outputLinesMax) this.#output.shift();
    if (!this.#log.writableEnded) this.#log.write(`${line}\n`);
  }
}
