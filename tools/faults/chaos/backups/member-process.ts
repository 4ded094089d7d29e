import { appendFileSync } from "node:fs";
import { join } from "node:path";
import type { SharedConfig } from "d-engine";
import { PATIENCE_MS, Program, parseObject, until } from "../../../harness/index.ts";
import type { History, Report } from "./history.ts";

export interface MemberSetup {
  readonly config: SharedConfig;
  readonly workload: { readonly seed: number; readonly valueBytesMax: number } | undefined;
}

const script = join(import.meta.dirname, "member-main.ts");

/** A child process that runs an engine: a node of the cluster, or a user of the shared directory. */
export class MemberProcess {
  /** When it was last asked for its status and was the host or leader. */
  ledAtMs = Number.NEGATIVE_INFINITY;
  /** Whether it has warned that its stop leaves writes behind. */
  hasWarned = false;
  readonly #program: Program;
  readonly #reported = new Set<Report["kind"]>();
  #isEnding = false;

  constructor(setup: MemberSetup, history: History, logFile: string) {
    this.#program = new Program([process.execPath, script, JSON.stringify(setup)], {
      onStdout: (line) => {
        const report = parseObject(line) as Report | undefined;
        if (report === undefined) return;
        if (report.kind === "sample") this.ledAtMs = report.askedMs;
        this.#reported.add(report.kind);
        history.add(report);
      },
      onStderr: (line) => {
        this.hasWarned ||= line.includes("may not be backed up");
        appendFileSync(
          logFile,
          `${new Date().toISOString()} process ${this.#program.pid}: ${line}\n`,
        );
      },
    });
  }

  /** Throws if the process has ended by itself. */
  checkAlive(): void {
    if (this.#program.hasEnded && !this.#isEnding) throw new Error(this.#program.exitMessage);
  }

  started(): Promise<void> {
    return this.#awaitReport("started");
  }

  /** Raises the load for the next few calls. */
  hurry(): void {
    this.#program.child.stdin!.write("hurry\n");
  }

  /** Ends the load, and resolves once its last call has ended. */
  idle(): Promise<void> {
    this.#program.child.stdin!.write("idle\n");
    return this.#awaitReport("idle");
  }

  /** Closes the engine, even under load, and resolves when the process is gone. */
  async stop(): Promise<void> {
    this.#isEnding = true;
    this.#program.child.stdin!.write("close\n");
    const { status } = await this.#program.exitWithin(PATIENCE_MS);
    if (status !== 0) throw new Error(this.#program.exitMessage);
  }

  /** Sends SIGKILL, and resolves when the process is gone. */
  async kill(): Promise<void> {
    this.#isEnding = true;
    await this.#program.kill();
  }

  async #awaitReport(kind: Report["kind"]): Promise<void> {
    await until(`process ${this.#program.pid} to be ${kind}`, () => {
      this.checkAlive();
      return this.#reported.has(kind);
    });
  }
}
