import type { KeyRange, TxnBranch, TxnCondition, TxnStep, TxnStepResult } from "@d-engine/client";
import { hasEntries, isFull, txnParts } from "@d-engine/client/internal";
import type { RecordChange } from "@d-engine/coordination/internal";
import { invariant } from "@d-engine/core";
import type { Membership } from "../core/presence.js";
import { HEAD_START_MS, type Ranked, ReadyWindow } from "../core/ready-window.js";
import { newOrder } from "../core/sortable.js";
import { checkRecord } from "../store/check-record.js";
import {
  type ActiveEntry,
  type Announcement,
  missingPart,
  parse,
  parseRecord,
  textOf,
  type WaitingEntry,
} from "../store/job-record.js";
import { leanOutcome } from "../store/outcome.js";
import { QueueChange } from "../store/queue-change.js";
import { parseConfig, type QueueConfig } from "../store/queue-config.js";
import type { QueueStore } from "../store/queue-store.js";
import type { Claim, RunningJob } from "./running-job.js";
import { StartWindow } from "./start-window.js";

export interface ReadyJob {
  readonly key: string;
  readonly priority: number;
  readonly modRevision: number;
  readonly entry: WaitingEntry;
}

/** The result of one transaction. If `isCommitted` is false, it has done nothing. */
export interface Exchanged {
  readonly isCommitted: boolean;
  readonly claims: readonly Claim[];
}

/** An attempt to claim one job. */
interface Bid {
  readonly job: ReadyJob;
  readonly entry: ActiveEntry;
  readonly permit: (NonNullable<Claim["permit"]> & { readonly ttlMs: number }) | undefined;
}

type RangeStep = Extract<TxnStep, { readonly kind: "range" }>;

/** A transaction claims no more jobs once their data has this size. */
const claimBytesMax = 512 * 1024;

/**
 * Claims jobs for one worker. A single transaction ends attempts, claims the jobs that take their
 * slots and reads the next candidates, so a busy worker needs one round trip per batch.
 */
export class Claimer {
  config: QueueConfig = parseConfig(undefined);
  /** Whether the worker runs a job that may crash it. It then leaves other such jobs alone. */
  runsSuspect = false;
  readonly #store: QueueStore;
  readonly #ranked: Ranked;
  readonly #slots: number;
  readonly #window = new ReadyWindow<ReadyJob>();
  readonly #startWindow = new StartWindow();
  #configRevision = 0;
  /** The newest revision that this worker has seen, and the newest that made jobs claimable. */
  #revision = 0;
  #wakeRevision = 1;
  #active = 0;
  #permits = 0;

  constructor(store: QueueStore, ranked: Ranked, slots: number) {
    this.#store = store;
    this.#ranked = ranked;
    this.#slots = slots;
  }

  get isLimited(): boolean {
    return this.config.concurrency !== null || this.config.rate !== null;
  }

  /** Whether a new read may find more to claim than the last one did. */
  get isStale(): boolean {
    const { size, hasMore, revision } = this.#window;
    return revision < this.#wakeRevision || (size === 0 && hasMore);
  }

  /** Whether jobs are claimable that `pick` has left to other workers for now. */
  get hasLeftovers(): boolean {
    return this.#window.size > 0 && this.#room(0) > 0;
  }

  /**
   * How long to wait before reacting to a wake-up. Under a limit all workers want the same few
   * permits, so they go one after another, with a different one first each time.
   */
  get turnDelayMs(): number {
    const { rank, workers } = this.#ranked;
    return this.isLimited ? ((rank + this.#wakeRevision) % workers) * HEAD_START_MS : 0;
  }

  setConfig(stored: Uint8Array | undefined, revision: number): void {
    this.config = parseConfig(stored);
    this.#configRevision = revision;
    this.forget();
  }

  /** Notes that jobs may have become claimable at `revision`. */
  wake(revision: number): void {
    this.#wakeRevision = Math.max(this.#wakeRevision, revision);
  }

  /**
   * Saves an idle worker a read. If the queue was empty and the only job since is the one that the
   * wake key announces, then that job is the whole queue.
   */
  onAnnounced({ before, after }: RecordChange): void {
    const window = this.#window;
    if (after === undefined || after.value.length === 0 || this.isLimited) return;
    if (this.isStale || window.size > 0 || window.revision >= after.modRevision) return;
    if (after.version !== (before?.version ?? 0) + 1) return;
    const { key, entry } = parse<Announcement>(after.value);
    const { modRevision } = after;
    const job = {
      key: this.#store.keys.prefix + key,
      priority: entry.priority,
      modRevision,
      entry,
    };
    window.fill([job], { revision: modRevision, more: false }, this.#store.clock.nowMs());
    this.#revision = Math.max(this.#revision, modRevision);
  }

  /** Discards the candidates, so that they are read again. */
  forget(): void {
    this.#window.clear();
  }

  async read(signal: AbortSignal): Promise<void> {
    const reads = this.#readSteps().map(({ kind: _, keys, ...shape }) => {
      return this.#store.read(keys, { ...shape, signal });
    });
    const ranges = await Promise.all(reads);
    this.#fill(ranges, Math.min(...ranges.map(({ revision }) => revision)));
  }

  /** Chooses up to `count` jobs to claim in a transaction that ends `ending` attempts. */
  pick(count: number, ending: number): ReadyJob[] {
    let hasSuspect = this.runsSuspect;
    let bytes = 0;
    const wanted = Math.min(count, this.#room(ending));
    return this.#window.take(wanted, this.#ranked, this.#store.clock.nowMs(), ({ entry }) => {
      if (bytes >= claimBytesMax || (hasSuspect && entry.isSuspect)) return false;
      hasSuspect ||= entry.isSuspect === true;
      bytes += entry.bytes;
      return true;
    });
  }

  /** Ends the attempts and claims the picked jobs. Losing a claim does not undo the rest. */
  async exchange(
    membership: Membership,
    ended: readonly RunningJob[],
    picked: readonly ReadyJob[],
  ): Promise<Exchanged> {
    try {
      return await this.#exchange(this.#newChange(), membership, ended, picked);
    } catch (error) {
      if (!isFull(error)) throw error;
      const change = this.#newChange();
      change.useReserve();
      const exchanged = await this.#exchange(change, membership, ended, picked);
      if (exchanged.isCommitted) for (const job of ended) job.outcome = leanOutcome(job.outcome!);
      return exchanged;
    }
  }

  #newChange(): QueueChange {
    return new QueueChange(this.#store, { config: this.config, revision: this.#revision });
  }

  async #exchange(
    change: QueueChange,
    membership: Membership,
    ended: readonly RunningJob[],
    picked: readonly ReadyJob[],
  ): Promise<Exchanged> {
    const store = this.#store;
    change.draft.require({ key: membership.key, exists: true });
    for (const { claim, outcome } of ended) {
      const { job } = claim;
      change.draft.require({ key: store.keys.active(job.id), modRevision: job.claim.token });
      change.end(job, outcome!);
    }
    if (ended.length > picked.length) change.wakeIfLimited();
    const { rate } = this.config;
    const sentMs = store.clock.nowMs();
    const bids = this.#bidsFor(picked, membership, sentMs);
    const claiming = bids.length === 0 ? [] : [this.#claimStep(bids, ended.length)];
    const isLow = this.#window.ownCount(this.#ranked) < this.#slots;
    const reads = isLow || this.isLimited ? this.#readSteps() : [];
    const { conditions, steps } = change.draft;
    const parts = txnParts(conditions, [...steps, ...claiming, ...reads]);
    const { succeeded, results, revision } = await store.session.use((session) =>
      session.txn().of(parts).commit({ signal: membership.lease.lost }),
    );
    this.#revision = Math.max(this.#revision, revision);
    if (rate !== null) this.#startWindow.onClaimed(store.clock.nowMs() - sentMs, rate.perMs);
    const won = succeeded && claiming.length > 0 ? branchOf(results[steps.length]).results : [];
    const claims = won.flatMap((result, at) =>
      claimOf(branchOf(result), bids[at]!, { membership, token: revision }),
    );
    if (succeeded && reads.length > 0) {
      const ranges = results.slice(-reads.length) as KeyRange[];
      if (ranges.every(hasEntries)) this.#fill(ranges, revision);
      else this.forget();
    } else if (claims.length < picked.length) this.forget();
    return { isCommitted: succeeded, claims };
  }

  #bidsFor(picked: readonly ReadyJob[], { id: worker }: Membership, sentMs: number): Bid[] {
    const { keys, clock } = this.#store;
    const { rate } = this.config;
    const startedAt = this.#store.now();
    const windowMs = rate === null ? 0 : this.#startWindow.msFor(rate.perMs);
    return picked.map((job) => {
      const { id, bytes } = job.entry;
      const entry = { id, bytes, worker, from: keys.relative(job.key), startedAt };
      if (rate === null) return { job, entry, permit: undefined };
      const key = keys.permits + newOrder(clock, this.#revision);
      const ttlMs = rate.perMs + windowMs;
      return { job, entry, permit: { key, ttlMs, startByMs: sentMs + windowMs } };
    });
  }

  /** How many jobs the limits allow, going by the last read. */
  #room(ending: number): number {
    const { isPaused, concurrency, rate } = this.config;
    if (isPaused) return 0;
    return Math.min(
      concurrency === null ? Number.POSITIVE_INFINITY : concurrency - this.#active + ending,
      rate === null ? Number.POSITIVE_INFINITY : rate.max - this.#permits,
    );
  }

  #claimStep(bids: readonly Bid[], ending: number): TxnStep {
    const { keys } = this.#store;
    const { concurrency, rate } = this.config;
    const last = bids.at(-1)!.job;
    // No job may have been put ahead of the candidates since they were read. With several workers
    // the order is approximate anyway, and only a better priority counts.
    const end = this.#ranked.workers === 1 ? last.key : keys.readyAt(last.priority);
    const conditions: TxnCondition[] = [
      { key: keys.config, modRevision: this.#configRevision },
      { key: { start: keys.ready, end }, modRevision: { less: this.#window.revision + 1 } },
    ];
    // Conditions see the store as it was before the transaction, with the ending jobs still active.
    const fitsIn = (prefix: string, max: number): TxnCondition => {
      return { key: { prefix }, count: { less: Math.max(0, max - bids.length + 1) } };
    };
    if (concurrency !== null) conditions.push(fitsIn(keys.actives, concurrency + ending));
    if (rate !== null) conditions.push(fitsIn(keys.permits, rate.max));
    const claims = bids.map(({ job, entry, permit }): TxnStep => {
      const { key, modRevision } = job;
      const { id, group } = job.entry;
      const steps: TxnStep[] = [
        { kind: "delete", keys: key },
        { kind: "put", key: keys.active(id), value: JSON.stringify(entry) },
      ];
      if (group !== undefined) steps.push({ kind: "delete", keys: keys.next(group) });
      if (permit !== undefined)
        steps.push({ kind: "put", key: permit.key, value: "", ttlMs: permit.ttlMs });
      steps.push({ kind: "range", keys: keys.job(id) }, { kind: "range", keys: keys.data(id) });
      return { kind: "txn", ...txnParts([{ key, modRevision }], steps) };
    });
    return { kind: "txn", ...txnParts(conditions, claims) };
  }

  #readSteps(): RangeStep[] {
    const { keys } = this.#store;
    const limit = ReadyWindow.sizeFor(this.#slots, this.#ranked);
    const counted = this.isLimited ? [keys.actives, keys.permits] : [];
    return [
      { kind: "range", keys: { prefix: keys.ready }, limit },
      ...counted.map((prefix): RangeStep => ({ kind: "range", keys: { prefix }, countOnly: true })),
    ];
  }

  #fill([ready, active, permits]: readonly KeyRange[], revision: number): void {
    // A limit was set during the read, which therefore lacks the counts.
    if (this.isLimited && active === undefined) return this.forget();
    const listed = ready!.entries.map(({ key, value, modRevision }): ReadyJob => {
      const entry = parse<WaitingEntry>(value);
      return { key: textOf(key), priority: entry.priority, modRevision, entry };
    });
    const jobs = this.runsSuspect ? listed.filter(({ entry }) => !entry.isSuspect) : listed;
    const more = ready!.more && jobs.length > 0;
    this.#window.fill(jobs, { revision, more }, this.#store.clock.nowMs());
    this.#active = active?.count ?? 0;
    this.#permits = permits?.count ?? 0;
    this.#revision = Math.max(this.#revision, revision);
  }
}

/** Returns the claim that a bid has won, if it has. */
function claimOf(
  { succeeded, results }: TxnBranch,
  { job, entry, permit }: Bid,
  { membership, token }: { readonly membership: Membership; readonly token: number },
): Claim[] {
  if (!succeeded) return [];
  const { id } = entry;
  const [stored, data] = (results.slice(-2) as KeyRange[]).map(({ entries }) => entries[0]?.value);
  if (stored === undefined) throw missingPart(id, "record");
  const record = parseRecord(stored);
  checkRecord(id, record);
  invariant(record.state === "waiting", `job ${id} was ready although it is ${record.state}`);
  const isSuspect = job.entry.isSuspect === true;
  return [{ job: { id, record, claim: { entry, token } }, data, membership, isSuspect, permit }];
}

function branchOf(result: TxnStepResult | undefined): TxnBranch {
  return result as TxnBranch;
}
