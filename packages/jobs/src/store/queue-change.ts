import type { TxnStep } from "@d-engine/client";
import { type TxnParts, txnParts } from "@d-engine/client/internal";
import { type CommitPart, spread } from "@d-engine/coordination/internal";
import { assertNever, backoffMs, EngineError, invariant } from "@d-engine/core";
import type { AddResult } from "../api/job-types.js";
import { usingReserve } from "../core/reserve.js";
import { newOrder, sortable } from "../core/sortable.js";
import { checkRecord } from "./check-record.js";
import { type Basis, Draft, type QueueReader } from "./draft.js";
import { evictionFor } from "./eviction.js";
import { GroupChange } from "./group-change.js";
import {
  type ActiveEntry,
  type ClaimedJob,
  type Entry,
  isSuspect,
  type JobRecord,
  type NextEntry,
  parse,
  parseRecord,
  type StoredJob,
  type WaitingEntry,
} from "./job-record.js";
import { leanOutcome, type Outcome } from "./outcome.js";
import { parseConfig } from "./queue-config.js";

/** A validated job that is not stored yet. */
export interface PreparedJob {
  readonly id: string | undefined;
  readonly json: string;
  readonly record: JobRecord;
}

const defaultBackoff = { firstMs: 1_000, maxMs: 3_600_000 };

/**
 * All that one transaction does to a queue; every change of a job's state is here. Its reads are
 * not from one snapshot, but each adds the conditions that make the commit check it.
 */
export class QueueChange implements CommitPart {
  readonly draft = new Draft();
  /** Whether finished jobs are removed if the store has no room for the transaction. */
  mayEvict = false;
  readonly #store: QueueReader;
  readonly #groups = new Map<string, GroupChange>();
  /** The new jobs. They get their places in the index when the transaction commits. */
  readonly #added = new Map<string, JobRecord>();
  readonly #adding = new Set<Promise<unknown>>();
  #reading: Promise<Basis> | undefined;
  #basis: Basis | undefined;
  #backlog: Promise<number> | undefined;
  #isLean = false;
  #isBasisOld = false;

  /** With a `basis`, ending the attempts of jobs that have no group needs no read. */
  constructor(store: QueueReader, basis?: Basis) {
    this.#store = store;
    this.#basis = basis;
  }

  /** Lets the change use a full store's job reserve, and so drops results and long errors. */
  useReserve(): void {
    this.#isLean = true;
    this.draft.require(usingReserve(this.#store.keys.prefix));
  }

  /** Reads a job, and makes the commit depend on it being unchanged. */
  async load(id: string): Promise<StoredJob | undefined> {
    const store = this.#store;
    const [jobKey, activeKey] = [store.keys.job(id), store.keys.active(id)];
    const [job, active] = await Promise.all([
      store.read(jobKey),
      store.read(activeKey),
      this.basis(),
    ]);
    const [[stored], [claimed]] = [job.entries, active.entries];
    if (stored === undefined) return undefined;
    this.draft.require(
      { key: jobKey, modRevision: stored.modRevision },
      { key: activeKey, modRevision: claimed?.modRevision ?? 0 },
    );
    const claim = claimed && {
      entry: parse<ActiveEntry>(claimed.value),
      token: claimed.createRevision,
    };
    return { id, record: parseRecord(stored.value), claim };
  }

  /** @throws EngineError `RATE_LIMITED` unless the queue has room for `count` more jobs */
  async checkRoom(count: number): Promise<void> {
    const store = this.#store;
    this.#backlog ??= store
      .read({ prefix: store.keys.open }, { countOnly: true })
      .then((open) => open.count);
    const [backlog, { config }] = await Promise.all([this.#backlog, this.basis()]);
    const jobs = backlog + this.#added.size;
    if (count === 0 || jobs + count <= config.jobsMax) return;
    throw new EngineError(
      "RATE_LIMITED",
      `queue ${JSON.stringify(store.name)} has ${jobs} unfinished jobs, and ${count} more would ` +
        `exceed jobsMax = ${config.jobsMax}; add workers, retry later, or raise it with configure()`,
    );
  }

  /**
   * Adds the jobs whose ids are free. If it throws, it has added none. `isShared` says that the
   * transaction also runs the user's code, which may take any time and read anything.
   */
  async add(jobs: readonly PreparedJob[], { isShared = false } = {}): Promise<AddResult[]> {
    this.mayEvict = true;
    this.#isBasisOld ||= isShared;
    const adding = this.#add(jobs);
    this.#adding.add(adding);
    return await adding.finally(() => this.#adding.delete(adding));
  }

  async #add(jobs: readonly PreparedJob[]): Promise<AddResult[]> {
    const { keys, clock } = this.#store;
    const ids = [...new Set(jobs.flatMap(({ id }) => id ?? []))];
    const guards = ids.flatMap((id) => [keys.job(id), keys.unique(id)]);
    const [stored] = await Promise.all([
      ids.length === 0 ? [] : this.#store.values(guards),
      this.checkRoom(0),
    ]);
    // For each free id, the finished job that still has it, if any.
    const free = new Map<string, JobRecord | undefined>();
    for (const [at, id] of ids.entries()) {
      if (this.#added.has(id) || stored[2 * at + 1] !== undefined) continue;
      const holder = stored[2 * at] && parseRecord(stored[2 * at]!);
      if (holder === undefined || this.#isAwaitingTrim(holder)) free.set(id, holder);
    }
    await this.checkRoom(free.size + jobs.filter(({ id }) => id === undefined).length);
    return jobs.map(({ id: given, json, record }) => {
      if (given !== undefined) {
        if (!free.has(given) || this.#added.has(given)) return { id: given, added: false };
        this.#takeId(given, free.get(given));
      }
      const id = given ?? newOrder(clock, this.#known.revision);
      this.#added.set(id, record);
      this.draft.put(keys.data(id), json);
      return { id, added: true };
    });
  }

  /** Adds a job that has no id, group or delay, without checking for room. Needs a given basis. */
  addPlain({ json, record }: PreparedJob): string {
    const id = this.#order();
    this.draft.put(this.#store.keys.data(id), json);
    this.#enqueue(id, record);
    return id;
  }

  /** Whether a finished job is not to be kept. It stays for a moment, so that `result` can read it. */
  #isAwaitingTrim({ state, finishedAt }: JobRecord): boolean {
    if (state !== "completed" && state !== "failed") return false;
    const { count, forMs } = this.#known.config.keep[state];
    return count === 0 || finishedAt! + forMs <= this.#store.now();
  }

  #takeId(id: string, holder: JobRecord | undefined): void {
    const { keys } = this.#store;
    this.draft.require({ key: keys.unique(id), exists: false });
    if (holder === undefined) return this.draft.require({ key: keys.job(id), exists: false });
    this.draft.require({ key: keys.prefix + holder.key, exists: true });
    this.draft.delete(keys.prefix + holder.key);
  }

  /** Makes a delayed job wait for a worker. */
  promote({ id, record }: StoredJob): void {
    this.draft.delete(this.#store.keys.prefix + record.key);
    this.#enqueue(id, record);
  }

  /** Gives a failed job a new set of attempts. */
  revive(job: StoredJob): void {
    const fresh = { attempts: 0, crashes: undefined, finishedAt: undefined };
    this.promote({ id: job.id, record: { ...job.record, ...fresh } });
  }

  /** Ends the attempt of an active job. A job that was canceled meanwhile is removed. */
  end(job: ClaimedJob, whole: Outcome): void {
    const { id, claim } = job;
    const { keys } = this.#store;
    const outcome = this.#isLean ? leanOutcome(whole) : whole;
    const record = this.#unclaim(job, outcome.kind === "released" ? 0 : 1);
    const isLast = record.attempts >= record.attemptsMax;
    const front = keys.prefix + claim.entry.from;
    if (claim.entry.isCanceled) return this.#erase(id, record);
    switch (outcome.kind) {
      case "completed": {
        const { result, isDropped: isResultDropped } = outcome;
        return this.#finish(id, changed(record, { result, isResultDropped }), "completed");
      }
      case "released":
        if (outcome.permit !== undefined) this.draft.delete(outcome.permit);
        return this.#enqueue(id, record, front);
      case "crashed": {
        const crashed = changed(record, {
          error: outcome.error,
          crashes: (record.crashes ?? 0) + 1,
        });
        return isLast ? this.#finish(id, crashed, "failed") : this.#enqueue(id, crashed, front);
      }
      case "failed": {
        const failed = changed(record, { error: outcome.error });
        if (isLast || outcome.isPermanent) return this.#finish(id, failed, "failed");
        return this.#delay(id, failed, this.#store.now() + retryDelayMs(record, claim));
      }
      default:
        assertNever(outcome);
    }
  }

  /** Completes an active job without keeping it. */
  completeAndRemove(job: ClaimedJob): void {
    const record = this.#unclaim(job, 1);
    this.#reserveId(job.id, record);
    this.#erase(job.id, record);
  }

  #unclaim({ id, record, claim }: ClaimedJob, attempts: 0 | 1): JobRecord {
    invariant(record.state === "waiting", `job ${id} is both active and ${record.state}`);
    this.draft.delete(this.#store.keys.active(id));
    return changed(record, {
      hasSlot: record.group === undefined ? undefined : true,
      startedAt: claim.entry.startedAt,
      attempts: record.attempts + attempts,
    });
  }

  /** Tells the waiting workers that an active job has ended, if a limit holds them back. */
  wakeIfLimited(): void {
    if (this.#known.config.concurrency !== null) this.draft.put(this.#store.keys.wake, "");
  }

  /** Removes a job. If a worker runs it, it is only marked, and keeps its slot until its attempt ends. */
  async remove({ id, record, claim }: StoredJob): Promise<void> {
    const { keys } = this.#store;
    if (claim !== undefined) {
      // A worker that has left never returns, and there may be no other to recover its jobs.
      const [worker] = await this.#store.values([keys.workers + claim.entry.worker]);
      if (worker === undefined) {
        this.#erase(id, this.#unclaim({ id, record, claim }, 0));
        return this.wakeIfLimited();
      }
      this.draft.put(keys.active(id), JSON.stringify({ ...claim.entry, isCanceled: true }));
      this.draft.put(keys.cancel, "");
      return;
    }
    let key = keys.prefix + record.key;
    if (record.group !== undefined && record.state === "waiting" && !record.hasSlot) {
      const [stored] = await this.#store.values([keys.next(record.group)]);
      const next = stored && parse<NextEntry>(stored);
      if (next?.id === id) {
        key = keys.prefix + next.key;
        this.group(record.group).freeSlot(this.draft, id, { isNext: true });
      } else this.group(record.group).withdraw(key);
    }
    this.draft.require({ key, exists: true });
    this.draft.delete(key);
    this.#erase(id, record);
  }

  group(name: string): GroupChange {
    const group = this.#groups.get(name) ?? new GroupChange(this.#store, name);
    this.#groups.set(name, group);
    return group;
  }

  async parts(): Promise<Required<TxnParts>> {
    // An add that the caller did not await still belongs to the transaction.
    if (this.#adding.size > 0) await Promise.all(this.#adding);
    if (this.#added.size > 0) await this.#placeAdded();
    if (this.#groups.size > 0) {
      const basis = await this.basis();
      await Promise.all([...this.#groups.values()].map((one) => one.writeTo(this.draft, basis)));
    }
    return txnParts(this.draft.conditions, this.draft.steps);
  }

  async makeRoom(
    steps: readonly TxnStep[],
    refusal: EngineError,
  ): Promise<Required<TxnParts> | undefined> {
    return this.mayEvict ? await evictionFor(this.#store, steps, refusal) : undefined;
  }

  async #placeAdded(): Promise<void> {
    if (this.#isBasisOld) {
      // The jobs must go behind those of every transaction whose writes this one may have read.
      this.#basis = this.#reading = undefined;
      await this.basis();
    }
    for (const [id, record] of this.#added) {
      if (record.runAt === undefined) this.#enqueue(id, record);
      else this.#delay(id, record, record.runAt);
    }
  }

  /**
   * Reads the settings. The read's revision is later than any add that was acknowledged before this
   * change began, so jobs are ordered as they were added, across processes.
   */
  async basis(): Promise<Basis> {
    if (this.#basis !== undefined) return this.#basis;
    this.#reading ??= this.#store.read(this.#store.keys.config).then(({ entries, revision }) => {
      const [stored] = entries;
      this.#basis = {
        config: parseConfig(stored?.value),
        revision,
        configRevision: stored?.modRevision ?? 0,
      };
      return this.#basis;
    });
    return await this.#reading;
  }

  /** `load` and `add` have read the basis by the time that a job is moved. */
  get #known(): Basis {
    return this.#basis!;
  }

  #order(): string {
    return newOrder(this.#store.clock, this.#known.revision);
  }

  #enqueue(id: string, record: JobRecord, readyKey?: string): void {
    const { keys } = this.#store;
    const { bytes, priority } = record;
    const group = record.hasSlot ? undefined : record.group;
    const since = this.#store.now();
    const entry: WaitingEntry = { id, bytes, priority, since, group, isSuspect: isSuspect(record) };
    const prefix = group === undefined ? keys.readyAt(priority) : keys.standby(group);
    const key = readyKey ?? prefix + this.#order();
    this.#write(id, changed(record, { state: "waiting", runAt: undefined }), key);
    if (group !== undefined) return this.group(group).arrive(key, entry);
    this.draft.put(key, JSON.stringify(entry));
    this.draft.put(keys.wake, "");
  }

  #delay(id: string, record: JobRecord, runAt: number): void {
    const { keys } = this.#store;
    this.#index(id, changed(record, { state: "delayed", runAt }), keys.delayed + sortable(runAt));
    this.draft.put(keys.delay, "");
    // Its first start may not have been followed by the next admission yet.
    if (record.hasSlot && this.#known.config.groupConcurrency > 1)
      this.group(record.group!).advance();
  }

  #finish(id: string, record: JobRecord, state: "completed" | "failed"): void {
    const { keys } = this.#store;
    const finishedAt = this.#store.now();
    this.#leaveGroup(id, record);
    const finished = changed(record, { state, finishedAt, hasSlot: undefined, trace: undefined });
    this.#index(id, finished, keys.finished(state) + sortable(finishedAt));
    this.#reserveId(id, record);
  }

  #reserveId(id: string, { uniqueForMs }: JobRecord): void {
    if (uniqueForMs) this.draft.put(this.#store.keys.unique(id), "", uniqueForMs);
  }

  #erase(id: string, record: JobRecord): void {
    const { keys } = this.#store;
    this.#leaveGroup(id, record);
    this.draft.delete(keys.job(id));
    this.draft.delete(keys.data(id));
  }

  #leaveGroup(id: string, { group, hasSlot }: JobRecord): void {
    if (hasSlot) this.group(group!).freeSlot(this.draft, id, { isNext: false });
  }

  #index(id: string, record: JobRecord, prefix: string): void {
    const key = prefix + this.#order();
    const entry: Entry = { id, bytes: record.bytes + (record.result?.length ?? 0) };
    this.draft.put(key, JSON.stringify(entry));
    this.#write(id, record, key);
  }

  #write(id: string, record: JobRecord, key: string): void {
    const { keys } = this.#store;
    const placed = changed(record, { key: keys.relative(key) });
    checkRecord(id, placed);
    this.draft.put(keys.job(id), JSON.stringify(placed));
  }
}

/** Several times as fast as a spread that adds properties, in Node.js 20. */
function changed(record: JobRecord, fields: Partial<JobRecord>): JobRecord {
  return Object.assign({}, record, fields);
}

function retryDelayMs({ backoff, attempts }: JobRecord, claim: ClaimedJob["claim"]): number {
  const firstMs = backoff?.firstMs ?? defaultBackoff.firstMs;
  const maxMs = backoff?.maxMs ?? Math.max(firstMs, defaultBackoff.maxMs);
  // Jobs that were claimed together share a token, so their keys set them apart.
  const seed = [...claim.entry.from].reduce((sum, one) => (sum * 31 + one.charCodeAt(0)) % 1e6, 0);
  return Math.ceil(backoffMs({ firstMs, maxMs }, Math.min(attempts - 1, 64), spread(seed)));
}
