import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";

const attachMsMax = 30_000;
const pollMs = 20;

export interface TamperingOptions {
  /** The target process, including all its threads. */
  readonly pid: number;
  /** System calls, separated by commas. */
  readonly calls: string;
  /** The fault in `strace -e inject` syntax, such as `error=EIO:when=1`. */
  readonly fault: string;
  /** Limits the fault to calls on these files. Empty means all files. */
  readonly paths: readonly string[];
  /** Where strace logs the affected calls. */
  readonly logFile: string;
}

/** Makes a running process's system calls fail or stall, until disposed. */
export class Tampering implements AsyncDisposable {
  readonly #strace: ChildProcess;
  readonly #exited: Promise<void>;
  readonly #logFile: string;
  #errors = "";

  /** Resolves once the fault is active. */
  static async begin(options: TamperingOptions): Promise<Tampering> {
    const begun = new Tampering(options);
    const deadlineMs = performance.now() + attachMsMax;
    while (!begun.#errors.includes("attached")) {
      const ended = begun.#strace.exitCode !== null;
      if (ended || performance.now() > deadlineMs) {
        await begun[Symbol.asyncDispose]();
        throw new Error(`strace did not attach to ${options.pid}: ${begun.#errors}`);
      }
      await pause(pollMs);
    }
    return begun;
  }

  private constructor({ pid, calls, fault, paths, logFile }: TamperingOptions) {
    this.#logFile = logFile;
    const only = ["-e", `trace=${calls}`, "-e", `inject=${calls}:${fault}`];
    for (const path of paths) only.push("-P", path);
    const args = ["-f", "-p", String(pid), "-o", logFile, ...only];
    this.#strace = spawn("strace", args, { stdio: ["ignore", "ignore", "pipe"] });
    this.#strace.stderr?.on("data", (text) => {
      this.#errors += String(text);
    });
    this.#exited = new Promise((resolve) => this.#strace.once("close", () => resolve()));
    this.#strace.once("error", () => undefined); // reported by `begin`
  }

  /** The number of faults injected so far. */
  get hits(): number {
    return readFileSync(this.#logFile, "utf8").split("(INJECTED)").length - 1;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#strace.kill("SIGTERM");
    await this.#exited;
    rmSync(this.#logFile, { force: true });
  }
}
