import type { KeyRecord, TxnStep } from "@d-engine/client";
import { txnParts } from "@d-engine/client/internal";
import { atDate, processOf } from "@d-engine/coordination/internal";
import { EngineError, isEngineError, type Timer } from "@d-engine/core";
import { describeError } from "../api/job-errors.js";
import { numberAt, sortable } from "../core/sortable.js";
import {
  type ActiveEntry,
  type ClaimedJob,
  type Entry,
  parse,
  textOf,
} from "../store/job-record.js";
import type { QueueChange } from "../store/queue-change.js";
import type { QueueConfig } from "../store/queue-config.js";
import { spanOf } from "../store/queue-keys.js";
import type { QueueStore } from "../store/queue-store.js";
import { Chore } from "./chore.js";

export interface MaintenanceSetup {
  readonly store: QueueStore;
  /** Returns the position of this worker among those of the queue. */
  readonly rank: () => number;
  readonly config: () => QueueConfig;
  readonly onCrashed: (error: EngineError, job: ClaimedJob, data: Uint8Array | undefined) => void;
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

/**
 * The work that any worker does for its queue: recovering the jobs of dead workers, promoting due
 * jobs, admitting jobs of groups, and trimming finished ones. Events and due times trigger it, so
 * an idle worker reads nothing. All of it is safe to do twice; workers take turns to avoid that.
 */
export class Maintenance {
  readonly #setup: MaintenanceSetup;
  readonly #store: QueueStore;
  readonly #chores: Record<"recover" | "promote" | "admit" | "trim", Chore>;
  readonly #alarms = new Map<string, Timer>();
  readonly #groups = new Set<string>();
  readonly #stopped = new AbortController();
  #batch = batchMax;
  #finished = 0;
  #recovering: Promise<void> | undefined;

  constructor(setup: MaintenanceSetup) {
    this.#setup = setup;
    this.#store = setup.store;
    const chore = (work: () => Promise<void>) =>
      new Chore(setup.store.clock, work, (error) => this.#onError(error));
    this.#chores = {
      recover: chore(() => this.#recover()),
      promote: chore(() => this.#promote()),
      admit: chore(() => this.#admit()),
      trim: chore(() => this.#trim("completed").then(() => this.#trim("failed"))),
    };
  }

  /** Catches up on everything, after this worker has joined or another has left. */
  catchUp(): void {
    this.#chores.recover.request(this.#turnMs);
    this.onDelayed();
    this.trimSoon();
  }

  onDelayed(): void {
    this.#chores.promote.request(this.#turnMs);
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

  /** Notes an exchange that has finished jobs, and has trimmed all but the newest by their number. */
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
    await this.#trim("completed");
    await this.#trim("failed");
  }

  stop(): void {
    this.#stopped.abort();
    for (const chore of Object.values(this.#chores)) chore.stop();
    for (const alarm of this.#alarms.values()) alarm.cancel();
  }

  get #turnMs(): number {
    return Math.min(this.#setup.rank(), 10) * turnMs;
  }

  async #recover(): Promise<void> {
    const store = this.#store;
    const { keys } = store;
    const { end } = spanOf(keys.actives);
    for (let start: string | undefined = keys.actives; start !== undefined; ) {
      const page = await store.read({ start, end }, { limit: this.#batch });
      const actives = page.entries.map(({ value }) => parse<ActiveEntry>(value));
      if (actives.length === 0) return;
      // Read the workers afterwards, so that a missing one has left for good.
      const workers = [...new Set(actives.map(({ worker }) => worker))];
      const found = await store.values(workers.map((id) => keys.workers + id));
      const dead = new Set(workers.filter((_, at) => found[at] === undefined));
      const orphans = actives.filter(({ worker }) => dead.has(worker));
      while (orphans.length > 0 && !this.#stopped.signal.aborted) {
        const part = orphans.splice(0, countWithin(orphans, recoverBytesMax));
        this.#recovering = this.#recoverJobs(part);
        await this.#recovering;
      }
      start = page.more ? `${textOf(page.entries.at(-1)!.key)}\u0000` : undefined;
    }
  }

  async #recoverJobs(orphans: readonly ActiveEntry[]): Promise<void> {
    const store = this.#store;
    // Read the data first, because a job with no attempt left may be removed at once.
    const payloads = await store.values(orphans.map(({ id }) => store.keys.data(id)));
    const crashed = await store.move(async (change) => {
      const ended = orphans.map(async ({ id, worker }, at) => {
        const job = await change.load(id);
        if (job === undefined) return this.#dropIfRecordless(change, id);
        if (job.claim?.entry.worker !== worker) return [];
        const error = crashError(worker);
        const { name, message } = describeError(error);
        change.end(job as ClaimedJob, { kind: "crashed", error: { name, message } });
        change.wakeIfLimited();
        const data = payloads[at];
        return job.claim.entry.isCanceled ? [] : [{ job: job as ClaimedJob, error, data }];
      });
      return (await Promise.all(ended)).flat();
    }, this.#stopped.signal);
    this.onFinished(crashed.length);
    for (const { job, error, data } of crashed) this.#setup.onCrashed(error, job, data);
  }

  /** A job whose record someone has deleted would otherwise stay active forever. */
  #dropIfRecordless({ draft }: QueueChange, id: string): [] {
    draft.require({ key: this.#store.keys.job(id), exists: false });
    draft.delete(this.#store.keys.active(id));
    return [];
  }

  async #promote(): Promise<void> {
    const store = this.#store;
    const { delayed } = store.keys;
    const chore = this.#chores.promote;
    const [first] = (await store.read({ prefix: delayed }, { limit: 1, keysOnly: true })).entries;
    if (first === undefined) return;
    const runAt = numberAt(textOf(first.key), delayed.length);
    if (runAt > store.now()) return this.#requestAt("delayed", runAt, chore);
    await store.move(async (change) => {
      const due = { start: delayed, end: delayed + sortable(store.now() + 1) };
      const { entries } = await store.read(due, { limit: this.#batch });
      const jobs = await Promise.all(
        entries.map(({ value }) => change.load(parse<Entry>(value).id)),
      );
      for (const [at, job] of jobs.entries()) {
        const key = textOf(entries[at]!.key);
        if (job?.record.key === store.keys.relative(key)) change.promote(job);
        // The job has moved on since the index was read, or someone has deleted its record.
        else change.draft.delete(key);
      }
    }, this.#stopped.signal);
    chore.request(this.#turnMs);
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
    const front = await store.read({ prefix }, { limit: 1, keysOnly: true });
    if (front.entries[0] === undefined) return;
    const expiryOf = ({ key }: KeyRecord) => numberAt(textOf(key), prefix.length) + forMs;
    const expiresAt = expiryOf(front.entries[0]);
    const now = store.now();
    if (front.count <= count && expiresAt > now) {
      // Wait a little longer, so that jobs that finished around the same time go together.
      return this.#requestAt(state, expiresAt + trimEvery.ms, this.#chores.trim);
    }
    const limit = expiresAt > now ? Math.min(this.#batch, front.count - count) : this.#batch;
    const page = await store.read({ prefix }, { limit });
    const old = page.entries.filter((one, at) => at < page.count - count || expiryOf(one) <= now);
    const entries = old.map(({ value }) => parse<Entry>(value));
    const part = old.slice(0, countWithin(entries, trimBytesMax));
    if (part.length > 0) await this.#erase(prefix, part, page.revision);
    if (part.length < old.length || old.length === this.#batch) this.#chores.trim.request();
    else this.trimSoon();
  }

  /** Does nothing if another worker was faster, or a job was retried meanwhile. */
  async #erase(start: string, entries: readonly KeyRecord[], revision: number): Promise<void> {
    const { keys, session } = this.#store;
    const span = { start, end: `${textOf(entries.at(-1)!.key)}\u0000` };
    const steps: TxnStep[] = [{ kind: "delete", keys: span }];
    for (const { value } of entries) {
      const { id } = parse<Entry>(value);
      steps.push({ kind: "delete", keys: keys.job(id) }, { kind: "delete", keys: keys.data(id) });
    }
    const unchanged = [
      { key: span, count: entries.length },
      { key: span, modRevision: { less: revision + 1 } },
    ];
    const { signal } = this.#stopped;
    await session.use((client) => client.txn().of(txnParts(unchanged, steps)).commit({ signal }));
  }

  /** Requests `chore` when the wall clock reaches `time`, instead of the last alarm with this name. */
  #requestAt(name: string, time: number, chore: Chore): void {
    this.#alarms.get(name)?.cancel();
    if (this.#stopped.signal.aborted) return;
    const request = () => chore.request(this.#turnMs);
    this.#alarms.set(name, atDate(this.#store.clock, time, request));
  }

  #onError(error: unknown): void {
    // The store may be configured for smaller transactions.
    if (isEngineError(error, "INVALID_REQUEST") && this.#batch > 1)
      this.#batch = Math.ceil(this.#batch / 4);
    else this.#setup.onError(error);
  }
}

/** Returns how many of the first jobs fit in `bytesMax`, which is at least one if there are any. */
function countWithin(entries: readonly Entry[], bytesMax: number): number {
  let bytes = 0;
  for (const [at, entry] of entries.entries()) {
    bytes += entry.bytes;
    if (bytes > bytesMax) return Math.max(1, at);
  }
  return entries.length;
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
