import type { Journal, Period, Run } from "./journal.ts";
import { isFinished, type Moment, type State, type StoredJob } from "./timeline.ts";

/** The promises that the model checks. docs/internals/testing.md explains them. */
export const TENANT_RULES = [
  "limits",
  "sequence",
  "stall",
  "schedules",
  "deadlines",
  "ends",
  "leftovers",
] as const;
export type TenantRule = (typeof TENANT_RULES)[number];

/** Takes the findings of a run, and counts what it has tested. */
export interface Judge {
  report(rule: TenantRule, message: string): void;
  count(what: string): void;
}

/** A claim, with the job and the queue as they were just after it. */
export interface Claimed {
  readonly job: StoredJob;
  readonly moment: Moment;
  /** The revision at which the claim's worker lost its registration. */
  readonly workerGoneRevision: number;
  /** Whether the claim still stood then, because its worker had died or lost its lease. */
  readonly isAbandoned: boolean;
  /** The first call of the handler. */
  readonly run: Run | undefined;
}

/** Without faults, whatever is due happens within this time. */
export const PATIENCE_MS = 2_000;
const sampleMs = 250;

/** All that is known of a run, and the questions that several checks ask about it. */
export class Evidence {
  readonly journal: Journal;
  readonly moments: readonly Moment[];
  readonly judge: Judge;
  /** In the order of their revisions. */
  readonly claims: readonly Claimed[];
  readonly #claims = new Map<string, Claimed>();

  constructor(journal: Journal, moments: readonly Moment[], judge: Judge) {
    this.journal = journal;
    this.moments = moments;
    this.judge = judge;
    const gone = new Map<string, Moment>();
    for (const moment of moments) {
      for (const id of moment.before.workers.keys())
        if (!moment.after.workers.has(id)) gone.set(id, moment);
    }
    const runs = Map.groupBy(journal.runs, ({ id, token }) => `${token} ${id}`);
    for (const moment of moments) {
      for (const { after: job } of moment.jobs) {
        if (job?.claim?.token !== moment.revision) continue;
        const key = `${moment.revision} ${job.id}`;
        const { revision: workerGoneRevision = Infinity, after } = gone.get(job.claim.worker) ?? {};
        const isAbandoned = after?.jobs.get(job.id)?.claim?.token === moment.revision;
        const run = runs.get(key)?.[0];
        this.#claims.set(key, { job, moment, workerGoneRevision, isAbandoned, run });
      }
    }
    this.claims = [...this.#claims.values()];
  }

  claimOf({ id, token }: { readonly id: string; readonly token: number }): Claimed {
    const claimed = this.#claims.get(`${token} ${id}`);
    if (claimed === undefined) throw new Error(`job ${id} has run without a claim at ${token}`);
    return claimed;
  }

  /** Yields each job that a commit has completed or failed, with its earlier state. */
  *finishes(): Generator<{ moment: Moment; before: StoredJob; after: StoredJob }> {
    for (const moment of this.moments) {
      for (const { before, after } of moment.jobs)
        if (before && after && !isFinished(before) && isFinished(after))
          yield { moment, before, after };
    }
  }

  /** Yields the state after each commit, and a few times a second in between. */
  *samples(): Generator<{ state: State; at: number }> {
    for (const [index, { after: state, at: from }] of this.moments.entries()) {
      const to = this.moments[index + 1]?.at ?? from;
      yield { state, at: from };
      for (let at = from + sampleMs; at < to; at += sampleMs) yield { state, at };
    }
  }

  /**
   * Reports work that stays due for too long. `due` names the work that could be done in a state. Time counts
   * while a name is there without a break, unless faults or the periods in `excused` may be the cause.
   */
  checkOverdue(
    rule: TenantRule,
    due: (state: State, at: number) => Iterable<string>,
    excused: readonly Period[] = [],
  ): void {
    let since = new Map<string, number>();
    for (const { state, at } of this.samples()) {
      since = new Map(Array.from(due(state, at), (what) => [what, since.get(what) ?? at]));
      for (const [what, from] of since) {
        if (at - from > PATIENCE_MS && this.journal.calmMs(from, at, excused) > PATIENCE_MS)
          return this.judge.report(rule, `${what}, from ${timeOf(from)} to ${timeOf(at)}`);
      }
    }
  }

  /** Whether a worker should be doing the queue's chores. */
  hasWorker(at: number): boolean {
    return this.journal.workersAt(at).length > 0;
  }
}

/** Formats a date as the milliseconds since the start of the run, which a trace shows. */
export function timeOf(date: number): string {
  return `${(date % 100_000_000).toFixed(1)} ms`;
}

export function nameOf({ id, script }: StoredJob): string {
  return `${script.name} (${id})`;
}
