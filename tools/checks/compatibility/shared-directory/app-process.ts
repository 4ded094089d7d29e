import { type ChildProcess, fork } from "node:child_process";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { commands } from "./app-main.mjs";

type Commands = typeof commands;

/** A write that was acknowledged to the application. */
export interface Write {
  readonly key: string;
  readonly revision: number;
}

interface Message {
  readonly id?: number;
  readonly result?: unknown;
  readonly error?: { readonly code?: string; readonly message: string };
  readonly acknowledged?: Write;
  readonly hostingSinceNs?: string;
}

/** A process that uses d-engine from one checkout. It is killed when its test ends. */
export class AppProcess {
  readonly checkout: string;
  readonly acknowledged: Write[] = [];
  /** When its `SharedEngine` became the host, on the system-wide monotonic clock. */
  hostingSinceNs: bigint | undefined;
  /** When the process was killed or asked to close. */
  leftAtNs: bigint | undefined;
  readonly #child: ChildProcess;
  readonly #exited: Promise<Error>;
  readonly #pending = new Map<number, (message: Message) => void>();
  #lastId = 0;

  private constructor(checkout: string) {
    this.checkout = checkout;
    this.#child = fork(join(import.meta.dirname, "app-main.mjs"), [checkout], {
      // The test runner's flags would resolve packages to their sources.
      execArgv: [],
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    let stderr = "";
    this.#child.stderr!.on("data", (chunk) => {
      stderr += chunk;
    });
    this.#child.on("message", (message: Message) => this.#receive(message));
    this.#exited = new Promise((resolve) => {
      this.#child.once("close", (code, signal) => {
        resolve(
          new Error(`process ${this.pid} of ${checkout} exited with ${signal ?? code}\n${stderr}`),
        );
      });
    });
  }

  /** Resolves when the process has loaded d-engine. */
  static async spawn(checkout: string): Promise<AppProcess> {
    const app = new AppProcess(checkout);
    onTestFinished(() => app.kill());
    await app.#response(0);
    return app;
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** Runs a command of `app-main.mjs`. Rejects if the command fails or the process exits. */
  call<Name extends keyof Commands>(
    command: Name,
    ...args: Parameters<Commands[Name]>
  ): ReturnType<Commands[Name]> {
    const id = ++this.#lastId;
    // Sending fails only if the process has exited, which `#response` reports with its stderr.
    this.#child.send({ id, command, args }, () => undefined);
    return this.#response(id) as ReturnType<Commands[Name]>;
  }

  /** Closes the engine. The process stays alive, so nothing is released by its exit. */
  async close(): Promise<void> {
    await this.call("stopWriting");
    this.leftAtNs = process.hrtime.bigint();
    await this.call("close");
  }

  /** `kill -9`; resolves when the process is gone. */
  async kill(): Promise<void> {
    this.leftAtNs ??= process.hrtime.bigint();
    this.#child.kill("SIGKILL");
    await this.#exited;
  }

  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    this.#child.kill(signal);
  }

  async #response(id: number): Promise<unknown> {
    const answered = new Promise<Message>((resolve) => this.#pending.set(id, resolve));
    const outcome = await Promise.race([answered, this.#exited]);
    if (outcome instanceof Error) throw outcome;
    const { result, error } = outcome;
    if (error !== undefined) throw Object.assign(new Error(error.message), { code: error.code });
    return result;
  }

  #receive(message: Message): void {
    const { id, acknowledged, hostingSinceNs } = message;
    if (id !== undefined) this.#pending.get(id)?.(message);
    if (acknowledged !== undefined) this.acknowledged.push(acknowledged);
    if (hostingSinceNs !== undefined) this.hostingSinceNs ??= BigInt(hostingSinceNs);
  }
}
