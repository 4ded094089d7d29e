import { assertNever } from "../../../../src/base/invariant.ts";
import type { Entry, Finished } from "./journal.ts";
import { jobsOf, type Plan, type PlannedJob } from "./plan.ts";

/** One call of a handler. */
export interface Run {
  readonly pid: number;
  readonly attempt: number;
  readonly claim: number;
  readonly startMs: number;
  end?: { readonly kind: "returned" | "threw"; readonly atMs: number };
}

export interface JobHistory {
  readonly planned: PlannedJob;
  readonly runs: Run[];
  id?: string;
  /** When the add began. */
  addingMs?: number;
  add?: Extract<Entry, { kind: "added" | "notAdded" }>;
  /** The first time that the job was found finished or gone, and the number of runs by then. */
  seen?: { readonly stored: Finished; readonly atMs: number; readonly runs: number };
}

export interface WorkerHistory {
  readonly slots: number;
  running: number;
  /** When it last started or ended a job. */
  activeMs: number;
}

/** The process died between the two times. */
export interface Kill {
  readonly victim: number;
  readonly slots: number;
  readonly fromMs: number;
  toMs: number;
}

export interface Violation {
  readonly rule: string;
  readonly message: string;
}

/** The journal of a round, by job and by process. */
export class History {
  readonly plan: Plan;
  readonly jobs = new Map<string, JobHistory>();
  /** The living workers, by process id. */
  readonly workers = new Map<number, WorkerHistory>();
  readonly kills: Kill[] = [];
  readonly reports: Extract<Entry, { kind: "reported" }>[] = [];
  readonly violations: Violation[] = [];
  readonly notes: string[] = [];
  wasProbeRefused = false;

  constructor(plan: Plan) {
    this.plan = plan;
    for (const [name, planned] of jobsOf(plan)) this.jobs.set(name, { planned, runs: [] });
  }

  /** Counts the kills that may have struck between two times. */
  killsBetween(fromMs: number, toMs: number): number {
    return this.kills.filter((kill) => kill.fromMs <= toMs && kill.toMs >= fromMs).length;
  }

  wasKilled(pid: number, byMs = Number.POSITIVE_INFINITY): boolean {
    return this.kills.some(({ victim, fromMs }) => victim === pid && fromMs <= byMs);
  }

  apply(entry: Entry): void {
    const { pid, atMs } = entry;
    switch (entry.kind) {
      case "adding":
        for (const name of entry.jobs) this.jobs.get(name)!.addingMs = atMs;
        return;
      case "working":
        return void this.workers.set(pid, { slots: entry.slots, running: 0, activeMs: atMs });
      case "killing": {
        const { victim } = entry;
        const { slots } = this.workers.get(victim)!;
        this.kills.push({ victim, slots, fromMs: atMs, toMs: Number.POSITIVE_INFINITY });
        return void this.workers.delete(victim);
      }
      case "killed":
        this.kills.at(-1)!.toMs = atMs;
        return;
      case "full":
        this.wasProbeRefused = true;
        return;
      case "noted":
        return void this.notes.push(entry.message);
      case "reported":
        return void this.reports.push(entry);
      case "violation":
        return void this.violations.push({ rule: entry.rule, message: entry.message });
      default:
        this.#applyToJob(this.jobs.get(entry.job)!, entry);
    }
  }

  #applyToJob(job: JobHistory, entry: Extract<Entry, { job: string }>): void {
    const { pid, atMs } = entry;
    switch (entry.kind) {
      case "added":
        job.id = entry.id;
        job.add = entry;
        return;
      case "notAdded":
        job.add = entry;
        return;
      case "started":
        job.id ??= entry.id;
        job.runs.push({ pid, attempt: entry.attempt, claim: entry.claim, startMs: atMs });
        return this.#countRunning(entry, 1);
      case "returned":
      case "threw": {
        const isOpen = (run: Run) => run.pid === pid && run.claim === entry.claim && !run.end;
        job.runs.find(isOpen)!.end = { kind: entry.kind, atMs };
        return this.#countRunning(entry, -1);
      }
      case "seen":
        job.seen ??= { stored: entry.stored, atMs, runs: job.runs.length };
        return;
      default:
        assertNever(entry);
    }
  }

  #countRunning({ pid, atMs }: Entry, change: number): void {
    const worker = this.workers.get(pid);
    if (worker === undefined) return;
    worker.running += change;
    worker.activeMs = atMs;
  }
}

/** Whether a run's outcome finishes its job, provided that it is stored. */
export function isFinal({ attempts }: PlannedJob, { end, attempt }: Run): boolean {
  return end !== undefined && (end.kind === "returned" || attempt >= attempts);
}
