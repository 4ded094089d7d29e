import type { ChildProcess } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { eachLine, parseObject, spawnScript } from "@d-engine/harness";
import type { SharedConfig } from "d-engine";
import { compiled } from "../clients/site.js";
import type { History, Report } from "./history.js";
import { until } from "./until.js";

export interface MemberSetup {
  readonly config: SharedConfig;
  readonly workload: { readonly seed: number; readonly valueBytesMax: number } | undefined;
}

const script = compiled(join(import.meta.dirname, "member-main.js"));
const outputCharsMax = 2_000;

/** A child process that runs an engine: a node of the cluster, or a user of the shared directory. */
export class MemberProcess {
  /** When it was last asked for its status and was the host or leader. */
  ledAtMs = Number.NEGATIVE_INFINITY;
  /** Whether it has warned that its stop leaves writes behind. */
  hasWarned = false;
  readonly #child: ChildProcess;
  readonly #reported = new Set<Report["kind"]>();
  #output = "";
  #exit: number | string | undefined;
  #isEnding = false;

  constructor(setup: MemberSetup, history: History, logFile: string) {
    const child = spawnScript({ prefix: [], script, args: [JSON.stringify(setup)] });
    this.#child = child;
    eachLine(child.stdout!, (line) => {
      const report = parseObject(line) as Report | undefined;
      if (report === undefined) return;
      if (report.kind === "sample") this.ledAtMs = report.askedMs;
      this.#reported.add(report.kind);
      history.add(report);
    });
    eachLine(child.stderr!, (line) => {
      this.hasWarned ||= line.includes("may not be backed up");
      this.#output = `${this.#output}\n${line}`.slice(-outputCharsMax);
      appendFileSync(logFile, `${new Date().toISOString()} process ${child.pid}: ${line}\n`);
    });
    // A write fails only if the process is gone, which `checkAlive` reports.
    child.stdin!.on("error", () => undefined);
    child.once("close", (code, signal) => {
      this.#exit = code ?? signal!;
    });
  }

  /** Throws if the process has ended by itself. */
  checkAlive(): void {
    if (this.#exit !== undefined && !this.#isEnding) throw this.#exitError();
  }

  started(): Promise<void> {
    return this.#awaitReport("started");
  }

  /** Raises the load for the next few calls. */
  hurry(): void {
    this.#child.stdin!.write("hurry\n");
  }

  /** Ends the load, and resolves once its last call has ended. */
  idle(): Promise<void> {
    this.#child.stdin!.write("idle\n");
    return this.#awaitReport("idle");
  }

  /** Closes the engine, even under load, and resolves when the process is gone. */
  async stop(): Promise<void> {
    this.#isEnding = true;
    this.#child.stdin!.write("close\n");
    await until(`process ${this.#child.pid} to close`, () => this.#exit !== undefined);
    if (this.#exit !== 0) throw this.#exitError();
  }

  /** Sends SIGKILL, and resolves when the process is gone. */
  async kill(): Promise<void> {
    this.#isEnding = true;
    this.#child.kill("SIGKILL");
    await until(`process ${this.#child.pid} to die`, () => this.#exit !== undefined);
  }

  async #awaitReport(kind: Report["kind"]): Promise<void> {
    await until(`process ${this.#child.pid} to be ${kind}`, () => {
      this.checkAlive();
      return this.#reported.has(kind);
    });
  }

  #exitError(): Error {
    return new Error(`process ${this.#child.pid} exited with ${this.#exit}:${this.#output}`);
  }
}
