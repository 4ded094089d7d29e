import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

/** What came of an example. */
export interface Outcome {
  readonly output: string;
  /** Why it failed, if it did. */
  readonly error?: string;
}

type Task =
  | { readonly kind: "run"; readonly file: string; readonly folder: string }
  | { readonly kind: "serve"; readonly listen: string; readonly dataDir: string }
  | { readonly kind: "close" };

/** Long, as others may need the machine too; no example takes more than a few seconds of its own. */
export const exampleTimeoutMs = 240_000;
const endTimeoutMs = 30_000;

/** The process of `host-main.mjs`, for one example at a time. */
export class ExampleHost {
  /** Where it takes the commands of scripts. */
  readonly socket: string;
  #child: ChildProcess | undefined;
  #ran: string[] = [];

  constructor(socket: string) {
    this.socket = socket;
  }

  /** Resolves when it takes commands. */
  async ready(): Promise<void> {
    await this.#ask({ kind: "close" });
  }

  /** Runs a compiled example in `folder`. Never rejects. */
  async run(file: string, folder: string): Promise<Outcome> {
    this.#ran.push(file);
    return await this.#ask({ kind: "run", file, folder });
  }

  /** A node for the examples that come; rejects when it does not start. */
  async serve(listen: string, dataDir: string): Promise<void> {
    const { error } = await this.#ask({ kind: "serve", listen, dataDir });
    if (error !== undefined) throw new Error(`no node for the examples: ${error}`);
  }

  async closeNode(): Promise<void> {
    await this.#ask({ kind: "close" });
  }

  /** Lets go of the process. Rejects when it does not end, as then an example left something open. */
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
      `one of these examples leaves something open, or ends badly (${signal ?? `code ${code}`}):\n${this.#ran.join("\n")}`,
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
        settle({ output: "", error: `the process ended with ${signal ?? `code ${code}`}` });
      const timer = setTimeout(() => {
        child.kill("SIGKILL");
        settle({ output: "", error: `not done after ${exampleTimeoutMs} ms` });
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
