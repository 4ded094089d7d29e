import type { ChildProcess } from "node:child_process";
import { expect } from "vitest";
import type { SharedConfig } from "../../src/host/shared/shared-engine.ts";
import { eachLine, machineMs, spawnScript } from "../../tools/harness/index.ts";
import { ended } from "./shared-processes.ts";

export interface WorkerSettings {
  /** A shared directory, or the addresses of a cluster. */
  readonly store: SharedConfig | readonly string[];
  readonly concurrency: number;
  readonly ttlMs: number;
  /** How long the handler takes. */
  readonly workMs: number | "until SIGTERM";
}

/** One JSON line printed by a worker. `atMs` is on the machine's monotonic clock. */
export interface WorkerLine {
  readonly event: "ready" | "started" | "aborted" | "returned" | "error";
  readonly pid: number;
  readonly atMs: number;
  readonly id?: string;
  readonly group?: string;
  readonly token?: number;
  readonly code?: string;
}

/** The time during which a handler ran and had reason to believe that it owned its job. */
export interface Run {
  readonly id: string;
  readonly group: string | undefined;
  readonly pid: number;
  readonly fromMs: number;
  readonly untilMs: number;
}

/** The time during which a process was frozen or dead. */
interface Outage {
  readonly pid: number | undefined;
  readonly fromMs: number;
  untilMs: number;
}

const script = `${import.meta.dirname}/jobs-worker.mjs`;

/** Runs copies of `jobs-worker.mjs`, and records what they do and when they are stopped. */
export class JobProcesses implements AsyncDisposable {
  readonly lines: WorkerLine[] = [];
  readonly stderr: string[] = [];
  readonly #defaults: WorkerSettings;
  readonly #children: ChildProcess[] = [];
  readonly #outages: Outage[] = [];

  constructor(defaults: WorkerSettings) {
    this.#defaults = defaults;
  }

  /** Resolves once the process has started its worker. */
  async start(settings: Partial<WorkerSettings> = {}): Promise<ChildProcess> {
    const argument = JSON.stringify({ ...this.#defaults, ...settings });
    const child = spawnScript({ script, args: [argument] });
    this.#children.push(child);
    eachLine(child.stdout!, (line) => this.lines.push(JSON.parse(line)));
    eachLine(child.stderr!, (line) => this.stderr.push(line));
    await expect.poll(() => this.said("ready", child).length > 0 || this.stderr).toBe(true);
    return child;
  }

  /** Returns the lines about `event`, of one process or of all. */
  said(event: WorkerLine["event"], child?: ChildProcess): WorkerLine[] {
    const pid = child?.pid;
    return this.lines.filter((line) => line.event === event && line.pid === (pid ?? line.pid));
  }

  isBusy(child: ChildProcess): boolean {
    return this.said("started", child).length > this.said("returned", child).length;
  }

  async kill(child: ChildProcess): Promise<void> {
    this.#outages.push({ pid: child.pid, fromMs: machineMs(), untilMs: Infinity });
    await ended(child, "SIGKILL");
  }

  /** Suspends the process, and returns a function that resumes it. */
  freeze(child: ChildProcess): () => void {
    const outage = { pid: child.pid, fromMs: machineMs(), untilMs: Infinity };
    this.#outages.push(outage);
    child.kill("SIGSTOP");
    return () => {
      outage.untilMs = machineMs();
      child.kill("SIGCONT");
    };
  }

  /** Returns all runs, oldest first. A run ends with its handler, its signal or its process. */
  runs(): Run[] {
    const ends = [...this.said("aborted"), ...this.said("returned")];
    const runs = this.said("started").map(({ id, group, pid, token, atMs }) => {
      const own = ends.filter((end) => end.id === id && end.token === token);
      const outages = this.#outages.filter((each) => each.pid === pid && each.untilMs > atMs);
      const untilMs = Math.min(...own.map((end) => end.atMs), ...outages.map((o) => o.fromMs));
      return { id: id!, group, pid, fromMs: atMs, untilMs };
    });
    return runs.sort((a, b) => a.fromMs - b.fromMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#children.map((child) => ended(child, "SIGKILL")));
  }
}

/** Returns the largest number of runs at any one time. */
export function overlapMax(runs: readonly Run[]): number {
  const at = (ms: number) => runs.filter((run) => run.fromMs <= ms && ms < run.untilMs).length;
  return Math.max(...runs.map(({ fromMs }) => at(fromMs)));
}
