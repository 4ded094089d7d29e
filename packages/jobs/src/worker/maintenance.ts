import type { TxnCondition, TxnStep } from "@d-engine/client";
import { txnParts } from "@d-engine/client/internal";
import { atDate, processOf } from "@d-engine/coordination/internal";
import { EngineError, isEngineError, type Timer } from "@d-engine/core";
import { usingReserve } from "../core/reserve.js";
import { numberAt, sortable } from "../core/sortable.js";
import { countWithin } from "../store/bulk.js";
import {
  type ClaimedJob,
  changed,
  type Entry,
  EXTENDED,
  NEVER,
  parse,
} from "../store/job-record.js";
import { cancelOrphans } from "../store/orphans.js";
import { isFinalFailure, usesLastAttempt } from "../store/outcome.js";
import type { QueueChange } from "../store/queue-change.js";
import type { QueueConfig } from "../store/queue-config.js";
import { twinOf } from "../store/queue-keys.js";
import type { QueueStore } from "../store/queue-store.js";
import { type IndexEntry, readIndex } from "../store/read-index.js";
import { removalOf } from "../store/retained-journals.js";
import { FAILED_UNDO_OFFSET } from "../store/undoing.js";
import { type Abandoned, findAbandoned, markExcused } from "./abandoned-jobs.js";
import { Chore } from "./chore.js";
import { ClockLead } from "./clock-lead.js";

/** An attempt whose worker has disappeared. */
export interface Crash {
  readonly job: ClaimedJob;
  readonly error: EngineError;
  readonly data: Uint8Array | undefined;
  readonly isFinal: boolean;
  /** False if the job is still active, because it is for the worker to end. */
  readonly isRecorded: boolean;
}

export interface MaintenanceSetup {
  readonly store: QueueStore;
  /** Returns the position of this worker among those of the queue. */
  readonly rank: () => number;
  readonly config: () => QueueConfig;
  /** Whether the worker must record the final failures itself, with its `onFailed`. */
  readonly hasHook: boolean;
  readonly onCrashed: (crash: Crash) => void;
  readonly onError: (error: unknown) => void;
}

/** The most jobs that one transaction moves or removes. */
const batchMax = 500;
/** The most data that one transaction trims, since the history keeps it until the next write. */
const trimBytesMax = 256 * 1024;
/** The most data that one recovery reads for `onError`. */
const recoverBytesMax = 2 * 1024 * 1024;
/** Finished jobs are trimmed after this many have accumulated, or after this long. */
const trimEvery = { jobs: 200, ms: 1_000 };
/** Workers begin the same chore this far apart, so that usually only the first has anything to do. */
const turnMs = 20;
/** A worker whose clock is ahead looks this often, so that it notices a correction. */
const aheadPollMs = 5_000;

/**
 * The work that any worker does for its queue: recovering the jobs of dead workers, promoting due
 * jobs, admitting jobs of groups, canceling orphans, and trimming finished jobs. Events and due times
 * trigger it, so an idle worker reads nothing. All of it is safe to do twice; workers take turns to
 * avoid that.
 */
export class Maintenance {
  readonly #setup: MaintenanceSetup;
  readonly #store: QueueStore;
  readonly #chores: Record<"recover" | "promote" | "admit" | "trim" | "orphans", Chore>;
  readonly #alarms = new Map<string, Timer>();
  readonly #groups = new Set<string>();
  readonly #stopped = new AbortController();
  readonly #lead: ClockLead;
  #batch = batchMax;
  #finished = 0;
  #recovering: Promise<void> | undefined;

  constructor(setup: MaintenanceSetup) {
    this.#setup = setup;
    this.#store = setup.store;
    this.#lead = new ClockLead(setup.store);
    const chore = (work: () => Promise<void>) =>
      new Chore(setup.store.clock, work, (error) => this.#onError(error));
    this.#chores = {
      recover: chore(() => this.#recover()),
      promote: chore(() => this.#promote()),
      admit: chore(() => this.#admit()),
      orphans: chore(() => cancelOrphans(setup.store, this.#stopped.signal)),
      trim: chore(() => this.#trim("completed").then(() => this.#trim("failed"))),
    };
  }

  /** Catches up on everything, after this worker has joined or another has left. */
  catchUp(): void {
    this.#chores.recover.request(this.turnMs);
    this.onDelayed();
    this.onOrphaned();
    this.trimSoon();
  }

  onOrphaned(): void {
    this.#chores.orphans.request(this.turnMs);
  }

  onDelayed(): void {
    this.#chores.promote.request(this.turnMs);
  }

  /** A group that may run several jobs admits the next one when a job has started. */
  onStarted(group: string): void {
    this.#groups.add(group);
    this.#chores.admit.request();
  }

  onFinished(count: number): void {
    this.#finished += count;
    if (this.#finished >= trimEvery.jobs) this.#chores.trim.request();
    else this.trimSoon();
  }

  /** Notes an exchange that has finished jobs. Exchanges trim by number, and leave only a few jobs too many. */
  onExchanged(isTrimBehind: boolean): void {
    this.#finished = 0;
    this.onFinished(isTrimBehind ? trimEvery.jobs : 1);
  }

  trimSoon(): void {
    this.#chores.trim.request(trimEvery.ms);
  }

  /**
   * Lets a recovery report its jobs, and trims what this worker has finished since the last trim.
   * Programs may be short-lived.
   */
  async finish(): Promise<void> {
    this.#chores.recover.stop();
    await Promise.allSettled([this.#recovering]);
    if (this.#finished === 0) return;
    try {
      await this.#trim("completed");
      await this.#trim("failed");
    } catch (error) {
      // A worker that runs out of time leaves the rest to the next one.
      if (error !== this.#stopped.signal.reason) throw error;
    }
  }

  stop(): void {
    this.#stopped.abort();
    for (const chore of Object.values(this.#chores)) chore.stop();
    for (const alarm of this.#alarms.values()) alarm.cancel();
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
    this.onFinished(crashes.length);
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
    // A worker of 0.3.0 can get such a job only from a group, and gives up as soon as it reads it.
    const hasNotRun = job.record.version === EXTENDED && entry.knows === undefined;
    const isReported = !hasNotRun && !entry.isCanceled;
    const failsJob = isFinal && isFinalFailure(outcome, job.record);
    const isRecorded = !(isReported && failsJob && this.#setup.hasHook);
    if (isRecorded) {
      if (entry.isExcused && isReported) change.excuse(job);
      else change.end(job, hasNotRun ? { kind: "released" } : outcome);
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

  async #promote(): Promise<void> {
    const store = this.#store;
    const { keys } = store;
    const { delayed } = keys;
    const chore = this.#chores.promote;
    const [first] = (await readIndex(store, keys, "delayed", { limit: 1 })).entries;
    const runAt = first === undefined ? NEVER : numberAt(first.position, delayed.length);
    if (runAt > store.now()) return this.#requestAt("delayed", runAt, chore);
    const leadMs = await this.#lead.leadMs();
    if (runAt + leadMs > store.now())
      return chore.request(Math.min(runAt + leadMs - store.now(), aheadPollMs));
    await store.move(async (change) => {
      const due = { end: delayed + sortable(store.now() - leadMs + 1), limit: this.#batch };
      const { entries } = await readIndex(store, keys, "delayed", due);
      const jobs = await Promise.all(entries.map((entry) => change.load(store.idOf(entry))));
      for (const [at, job] of jobs.entries()) {
        const { key } = entries[at]!;
        if (job?.record.key === keys.relative(key))
          change.promote(job, { wokenAt: job.record.waits && job.record.runAt });
        // The job has moved on since the index was read, or someone has deleted its record.
        else change.draft.delete(key);
      }
    }, this.#stopped.signal);
    chore.request(this.turnMs);
  }

  async #admit(): Promise<void> {
    const groups = [...this.#groups];
    this.#groups.clear();
    const admissions = groups.map(async (group) => {
      try {
        await this.#store.move(
          async (change) => change.group(group).advance(),
          this.#stopped.signal,
        );
      } catch (error) {
        this.#groups.add(group);
        throw error;
      }
    });
    await Promise.all(admissions);
  }

  async #trim(state: "completed" | "failed"): Promise<void> {
    const store = this.#store;
    const prefix = store.keys.finished(state);
    const { count, forMs } = this.#setup.config().keep[state];
    this.#finished = 0;
    const end = prefix + sortable(FAILED_UNDO_OFFSET);
    const front = await readIndex(store, store.keys, state, { end, limit: 1 });
    if (front.entries[0] === undefined) return;
    const expiryOf = ({ position }: IndexEntry) => numberAt(position, prefix.length) + forMs;
    const expiresAt = expiryOf(front.entries[0]);
    const now = store.now();
    if (front.count <= count && expiresAt > now) {
      // Wait a little longer, so that jobs that finished around the same time go together.
      return this.#requestAt(state, expiresAt + trimEvery.ms, this.#chores.trim);
    }
    const limit = expiresAt > now ? Math.min(this.#batch, front.count - count) : this.#batch;
    const page = await readIndex(store, store.keys, state, { end, limit });
    const old = page.entries.filter((one, at) => at < page.count - count || expiryOf(one) <= now);
    const entries = old.map(({ value }) => parse<Entry>(value));
    const part = old.slice(0, countWithin(entries, trimBytesMax));
    if (part.length > 0) await this.#erase(prefix, part, page.revision);
    if (part.length < old.length || old.length === this.#batch) this.#chores.trim.request();
    else this.trimSoon();
  }

  /** Does nothing if another worker was faster, or a job was retried meanwhile. */
  async #erase(prefix: string, entries: readonly IndexEntry[], revision: number): Promise<void> {
    const store = this.#store;
    const { keys, session } = store;
    const unchanged: TxnCondition[] = [];
    const steps: TxnStep[] = [];
    for (const start of [prefix, twinOf(prefix)]) {
      const inIndex = entries.filter(({ key }) => key.startsWith(start));
      if (inIndex.length === 0) continue;
      const span = { start, end: `${inIndex.at(-1)!.key}\u0000` };
      steps.push({ kind: "delete", keys: span });
      unchanged.push(
        { key: span, count: inIndex.length },
        { key: span, modRevision: { less: revision + 1 } },
      );
    }
    let hasChildren = false;
    for (const indexed of entries) {
      const entry = parse<Entry>(indexed.value);
      steps.push(...removalOf(keys, entry, indexed.isInTwin));
      hasChildren ||= entry.brood !== undefined;
    }
    if (hasChildren) {
      steps.push({ kind: "put", key: keys.orphaned, value: "" });
      unchanged.push(usingReserve(keys.prefix));
    }
    const { signal } = this.#stopped;
    await session.use((client) => client.txn().of(txnParts(unchanged, steps)).commit({ signal }));
  }

  /** Requests `chore` when the wall clock reaches `time`, instead of the last alarm with this name. */
  #requestAt(name: string, time: number, chore: Chore): void {
    this.#alarms.get(name)?.cancel();
    if (this.#stopped.signal.aborted || time >= NEVER) return;
    const request = () => chore.request(this.turnMs);
    this.#alarms.set(name, atDate(this.#store.clock, time, request));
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
