import { EngineError, isEngineError } from "../../base/errors.ts";
import { processOf } from "../../coordination/ownership/process-label.ts";
import { countWithin } from "../store/bulk.ts";
import type { DueKind } from "../store/due-keys.ts";
import { type ClaimedJob, changed } from "../store/job-record.ts";
import { cancelOrphans } from "../store/orphans.ts";
import { isFinalFailure, usesLastAttempt } from "../store/outcome.ts";
import type { QueueChange } from "../store/queue-change.ts";
import type { QueueConfig } from "../store/queue-config.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { type Abandoned, findAbandoned, markExcused } from "./abandoned-jobs.ts";
import { Chore } from "./chore.ts";
import type { ClockLead } from "./clock-lead.ts";
import { DueChore } from "./due-chore.ts";
import { type DeadlineHooks, dueDeadlines } from "./due-deadlines.ts";
import { delayedJobs, dueGroups } from "./due-indexes.ts";
import { dueSchedules, type ScheduleTrouble } from "./due-schedules.ts";
import { Trimmer } from "./trimmer.ts";

/** An attempt whose worker has disappeared. */
export interface Crash {
  readonly job: ClaimedJob;
  readonly error: EngineError;
  readonly data: Uint8Array | undefined;
  readonly isFinal: boolean;
  /** False if the job is still active, because it is for the worker to end. */
  readonly isRecorded: boolean;
}

export interface MaintenanceSetup extends DeadlineHooks {
  readonly store: QueueStore;
  readonly lead: ClockLead;
  /** Returns the position of this worker among those of the queue. */
  readonly rank: () => number;
  /** Whether a key under `live/` exists. */
  readonly isLive: (key: string) => boolean;
  readonly config: () => QueueConfig;
  readonly onCrashed: (crash: Crash) => void;
  readonly onScheduled: (trouble: ScheduleTrouble) => void;
  readonly onError: (error: unknown) => void;
}

/** The most jobs that one transaction moves or removes. */
const batchMax = 500;
/** The most data that one recovery reads for `onError`. */
const recoverBytesMax = 2 * 1024 * 1024;
/** Workers begin the same chore this far apart, so that usually only the first has anything to do. */
const turnMs = 20;
/** A commit rarely leaves a group's admission for later, so many commits share a check. */
const groupCheckMs = 10;

/**
 * The work that any worker does for its queue: recovering the jobs of dead workers, acting on due times,
 * canceling orphans, and trimming finished jobs. Events and due times trigger it, so an idle worker reads
 * nothing. All of it is safe to do twice; workers take turns to avoid that.
 */
export class Maintenance {
  readonly trimmer: Trimmer;
  readonly #setup: MaintenanceSetup;
  readonly #store: QueueStore;
  readonly #chores: Record<"recover" | "orphans", Chore>;
  readonly #delayed: DueChore;
  /** The chores of the other due times, by the keys that announce them. */
  readonly #due: ReadonlyMap<string, DueChore>;
  readonly #groups: DueChore;
  readonly #stopped = new AbortController();
  #batch = batchMax;
  #recovering: Promise<void> | undefined;
  #mayHaveDeferred = false;

  constructor(setup: MaintenanceSetup) {
    const { store, lead } = setup;
    const { signal } = this.#stopped;
    const onError = (error: unknown) => this.#onError(error);
    const shared = { store, lead, signal, onError, turnMs: () => this.turnMs };
    const ofChores = { ...shared, batch: () => this.#batch };
    this.#setup = setup;
    this.#store = store;
    this.#chores = {
      recover: new Chore(store.clock, () => this.#recover(), onError),
      orphans: new Chore(store.clock, () => cancelOrphans(store, signal), onError),
    };
    this.trimmer = new Trimmer(ofChores, setup.config);
    this.#delayed = new DueChore(ofChores, delayedJobs(store));
    const indexes = {
      deadline: dueDeadlines(store, setup),
      group: dueGroups(store),
      schedule: dueSchedules(store, setup.onScheduled),
    } satisfies Record<DueKind, unknown>;
    this.#due = new Map(
      Object.entries(indexes).map(([kind, index]) => {
        return [store.keys.dueWake(kind), new DueChore(ofChores, index)];
      }),
    );
    this.#groups = this.#due.get(store.keys.dueWake("group"))!;
  }

  /** Catches up on everything, after this worker has joined or another has left. */
  catchUp(): void {
    this.#chores.recover.request(this.turnMs);
    this.#chores.orphans.request(this.turnMs);
    this.#delayed.request();
    for (const [key, chore] of this.#due)
      if (chore === this.#groups || this.#setup.isLive(key)) chore.request();
    this.trimmer.requestSoon();
  }

  /** Does the work that a write to this key under `live/` announces, if any. */
  onSignal(key: string): void {
    const { keys } = this.#store;
    if (key === keys.delay) this.#delayed.request();
    else if (key === keys.orphaned) this.#chores.orphans.request(this.turnMs);
    else this.#due.get(key)?.request();
  }

  /** Notes a commit of this worker that may have left the admission of a group's job to it. */
  onGroupsChanged(): void {
    this.#mayHaveDeferred = true;
    this.#groups.request(groupCheckMs);
  }

  /**
   * Lets a recovery report its jobs, and does what the ends of this worker's jobs have left. Programs may
   * be short-lived.
   */
  async finish(): Promise<void> {
    this.#chores.recover.stop();
    await Promise.allSettled([this.#recovering]);
    try {
      if (this.#mayHaveDeferred) await this.#groups.runOnce();
      await this.trimmer.finish();
    } catch (error) {
      // A worker that runs out of time leaves the rest to the next one.
      if (error !== this.#stopped.signal.reason) throw error;
    }
  }

  stop(): void {
    this.#stopped.abort();
    const chores = [...Object.values(this.#chores), ...this.#due.values()];
    for (const chore of [...chores, this.#delayed, this.trimmer]) chore.stop();
  }

  /** How long this worker leaves a chore to those that rank before it. */
  get turnMs(): number {
    return Math.min(this.#setup.rank(), 10) * turnMs;
  }

  async #recover(): Promise<void> {
    const [limit, { signal }] = [this.#batch, this.#stopped];
    const abandoned = await findAbandoned(this.#store, limit);
    await markExcused(this.#store, abandoned, { limit, signal });
    while (abandoned.length > 0 && !signal.aborted) {
      const part = abandoned.splice(0, Math.min(limit, countWithin(abandoned, recoverBytesMax)));
      this.#recovering = this.#recoverJobs(part);
      await this.#recovering;
    }
  }

  async #recoverJobs(abandoned: readonly Abandoned[]): Promise<void> {
    const store = this.#store;
    // Read the data first, because a job with no attempt left may be removed at once.
    const payloads = await store.values(abandoned.map(({ id }) => store.keys.data(id)));
    const crashes = await store.move(async (change) => {
      const ended = abandoned.map(async ({ id, worker, hasStartedLast }, at) => {
        const job = await change.load(id);
        if (job === undefined) return this.#dropIfRecordless(change, id);
        if (job.claim?.entry.worker !== worker) return [];
        const startedLast = hasStartedLast ? (job.record.startedLast ?? 0) + 1 : undefined;
        const record = changed(job.record, { startedLast });
        return this.#endAbandoned(change, { id, record, claim: job.claim }, payloads[at]);
      });
      return (await Promise.all(ended)).flat();
    }, this.#stopped.signal);
    this.trimmer.onFinished(crashes.length);
    for (const crash of crashes) this.#setup.onCrashed(crash);
  }

  #endAbandoned(change: QueueChange, job: ClaimedJob, data: Uint8Array | undefined): Crash[] {
    const { entry } = job.claim;
    const error = crashError(entry.worker);
    const outcome = {
      kind: "crashed",
      error: { name: error.name, message: error.message },
    } as const;
    const isFinal = !entry.isExcused && usesLastAttempt(outcome, job.record);
    const isReported = !entry.isCanceled;
    const failsJob = isFinal && isFinalFailure(outcome, job.record);
    const isRecorded = !(isReported && failsJob && this.#setup.onFailed !== undefined);
    if (isRecorded) {
      if (entry.isExcused && isReported) change.excuse(job);
      else change.end(job, outcome);
      change.wakeIfLimited();
    }
    return isReported ? [{ job, error, data, isFinal, isRecorded }] : [];
  }

  /** A job whose record someone has deleted would otherwise stay active forever. */
  #dropIfRecordless({ draft }: QueueChange, id: string): [] {
    draft.require({ key: this.#store.keys.job(id), exists: false });
    draft.delete(this.#store.keys.active(id));
    return [];
  }

  #onError(error: unknown): void {
    // The store may be configured for smaller transactions.
    if (isEngineError(error, "INVALID_REQUEST") && this.#batch > 1)
      this.#batch = Math.ceil(this.#batch / 4);
    else this.#setup.onError(error);
  }
}

/** The error of an attempt whose worker has disappeared. */
export function crashError(worker: string): EngineError {
  const owner = processOf(worker);
  const who = owner
    ? `process ${owner.pid} on ${owner.machine} (${owner.name})`
    : `worker ${worker}`;
  const why = "it died, froze or lost contact with the store";
  return new EngineError("LOCK_LOST", `${who} lost the job: ${why}`);
}
