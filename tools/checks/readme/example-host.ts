import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

/** The result of running an example. */
export interface Outcome {
  readonly output: string;
  /** Why it failed, if it did. */
  readonly error?: string;
}

type Task =
  | { readonly kind: "run"; readonly file: string; readonly folder: string }
  | { readonly kind: "serve"; readonly listen: string; readonly dataDir: string }
  | { readonly kind: "close" };

/** Generous, for a busy machine. An example normally takes a few seconds. */
export const exampleTimeoutMs = 240_000;
const endTimeoutMs = 30_000;

/** Controls a `host-main.mjs` process, which runs one example at a time. */
export class ExampleHost {
  /** The socket on which the process accepts CLI commands from scripts. */
  readonly socket: string;
  #child: ChildProcess | undefined;
  #ran: string[] = [];

  constructor(socket: string) {
    this.socket = socket;
  }

  /** Resolves once the process accepts commands. */
  async ready(): Promise<void> {
    await this.#ask({ kind: "close" });
  }

  /** Runs a compiled example in `folder`. Never rejects. */
  async run(file: string, folder: string): Promise<Outcome> {
    this.#ran.push(file);
    return await this.#ask({ kind: "run", file, folder });
  }

  /** Starts a node for the following examples. Rejects if it fails to start. */
  async serve(listen: string, dataDir: string): Promise<void> {
    const { error } = await this.#ask({ kind: "serve", listen, dataDir });
    if (error !== undefined) throw new Error(`failed to start a node for the examples: ${error}`);
  }

  async closeNode(): Promise<void> {
    await this.#ask({ kind: "close" });
  }

  /**
   * Disconnects from the process. Rejects if it does not exit, which means that an example leaked.
   */
  async end(): Promise<void> {
    const child = this.#child;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, "exit");
    child.disconnect();
    const timer = setTimeout(() => child.kill("SIGKILL"), endTimeoutMs);
    const [code, signal] = await exited;
    clearTimeout(timer);
    if (signal === null && code === 0) return;
    throw new Error(
      `one of these examples leaks a handle or exits abnormally (${signal ?? `code ${code}`}):\n${this.#ran.join("\n")}`,
    );
  }

  async #ask(task: Task): Promise<Outcome> {
    const child = this.#running();
    return await new Promise((resolve) => {
      const settle = (outcome: Outcome): void => {
        clearTimeout(timer);
        child.off("message", onMessage);
        child.off("exit", onExit);
        resolve(outcome);
      };
      const onMessage = (message: unknown): void => settle(message as Outcome);
      const onExit = (code: number | null, signal: string | null): void =>
        settle({ output: "", error: `the process exited with ${signal ?? `code ${code}`}` });
      const timer = setTimeout(() => {
        child.kill("SIGKILL");
        settle({ output: "", error: `timed out after ${exampleTimeoutMs} ms` });
      }, exampleTimeoutMs);
      child.on("message", onMessage);
      child.on("exit", onExit);
      child.send(task);
    });
  }

  #running(): ChildProcess {
    const child = this.#child;
    if (child !== undefined && child.exitCode === null && child.signalCode === null) return child;
    this.#ran = [];
    this.#child = fork(join(import.meta.dirname, "host-main.mjs"), [this.socket], { execArgv: [] });
    return this.#child;
  }
}
