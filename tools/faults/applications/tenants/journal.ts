import type { CallEnd, Site } from "./site.ts";
import type { PlannedJob, ScheduleChange } from "./tenant-plan.ts";

/** A call of the program. Steps order the events of all processes. Times are dates. */
export interface Call<Subject> {
  readonly site: Site;
  readonly subject: Subject;
  readonly sentStep: number;
  readonly sentAt: number;
  end: (CallEnd & { readonly step: number; readonly at: number }) | undefined;
}

/** A call of a handler. */
export interface Run {
  readonly site: Site;
  readonly id: string;
  readonly name: string;
  readonly group: string | undefined;
  readonly token: number;
  readonly schedule: { readonly id: string; readonly at: number } | undefined;
  readonly deadline: number | undefined;
  readonly step: number;
  readonly startedAt: number;
  end?: { readonly at: number; readonly hasReturned: boolean };
  abort?: { readonly at: number; readonly name: string; readonly code: unknown };
  /** For each child, its result or the name of its error. */
  children?: readonly string[];
}

/** A time in which a handler, a step or an undo is at work. */
export interface Stretch {
  readonly run: Run;
  readonly kind: "handler" | "step" | "undo";
  readonly fromStep: number;
  readonly fromAt: number;
  toStep: number;
}

export interface WorkerLife {
  readonly site: Site;
  readonly slots: number;
  readonly openedAt: number;
  /** When the program began to close it, and when that was done. */
  closingAt: number;
  closedAt: number;
  /** When it stops waiting for its handlers, because the time for closing has run out. */
  givesUpAt: number;
}

export interface Period {
  readonly from: number;
  to: number;
}

/** What the processes have done and seen, apart from the store's history. */
export class Journal {
  readonly sites: { readonly site: Site; readonly joinedAt: number }[] = [];
  readonly adds: Call<readonly PlannedJob[]>[] = [];
  readonly scheduleCalls: Call<readonly ScheduleChange[]>[] = [];
  /** The calls of `cancel`, by the id of the job. */
  readonly cancels: Call<string>[] = [];
  readonly runs: Run[] = [];
  readonly stretches: Stretch[] = [];
  readonly workers: WorkerLife[] = [];
  /** The periods in which the store may have been full. */
  readonly fillings: Period[] = [];
  /** The periods in which faults may delay the queue. */
  readonly disturbances: Period[] = [];
  #steps = 0;

  nextStep(): number {
    return ++this.#steps;
  }

  /** Returns how much of a period was free of disturbances, and of the periods in `more`. */
  calmMs(from: number, to: number, more: readonly Period[] = []): number {
    const periods = [...this.disturbances, ...more].filter((one) => one.to > from && one.from < to);
    let [calmMs, reached] = [0, from];
    for (const period of periods.sort((a, b) => a.from - b.from)) {
      calmMs += Math.max(0, period.from - reached);
      reached = Math.max(reached, period.to);
    }
    return calmMs + Math.max(0, to - reached);
  }

  /** Returns the workers that should be taking jobs at a time. */
  workersAt(at: number): WorkerLife[] {
    return this.workers.filter(
      ({ site, openedAt, closingAt }) => openedAt <= at && at < Math.min(closingAt, site.stoppedAt),
    );
  }
}
