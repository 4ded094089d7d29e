import { readFileSync, rmSync } from "node:fs";
import { Program } from "../../../harness/index.ts";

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
  readonly #strace: Program;
  readonly #logFile: string;

  /** Resolves once the fault is active. */
  static async begin(options: TamperingOptions): Promise<Tampering> {
    const begun = new Tampering(options);
    await begun.#strace.untilServing(async () => begun.#strace.stderr.includes("attached"));
    return begun;
  }

  private constructor({ pid, calls, fault, paths, logFile }: TamperingOptions) {
    this.#logFile = logFile;
    const only = ["-e", `trace=${calls}`, "-e", `inject=${calls}:${fault}`];
    for (const path of paths) only.push("-P", path);
    const command = ["strace", "-f", "-p", String(pid), "-o", logFile, ...only];
    this.#strace = new Program(command, { killSignal: "SIGTERM" });
  }

  /** The number of faults injected so far. */
  get hits(): number {
    return readFileSync(this.#logFile, "utf8").split("(INJECTED)").length - 1;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#strace.kill();
    rmSync(this.#logFile, { force: true });
  }
}
