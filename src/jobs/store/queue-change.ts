import { assertNever, invariant } from "../../base/invariant.ts";
import { textOf } from "../../base/text.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { Footprint } from "../../coordination/transact/shared-commits.ts";
import type { JobError } from "../api/job-types.ts";
import { delayMark } from "../core/delay-mark.ts";
import { usingReserve } from "../core/reserve.ts";
import { newOrder, sortable } from "../core/sortable.ts";
import { failuresInARow, freshAttempts } from "./attempts.ts";
import { isBackingOff } from "./backoff.ts";
import { checkRecord } from "./check-record.ts";
import { deadlineAfterRetry, forgetDeadline, watchDeadline } from "./deadlines.ts";
import { type Basis, Draft, type QueueReader } from "./draft.ts";
import { withFailure } from "./failure-log.ts";
import { markOrphans } from "./family.ts";
import { GroupChange } from "./group-change.ts";
import {
  type ActiveEntry,
  type ClaimedJob,
  changed,
  type Entry,
  EXTENDED,
  isLinked,
  isPrimeSuspect,
  isSuspect,
  type JobRecord,
  type NextEntry,
  PLAIN,
  parse,
  parseRecord,
  recordJson,
  type StoredJob,
  type WaitingEntry,
} from "./job-record.ts";
import {
  leanOutcome,
  type Outcome,
  type Pause,
  storedWait,
  usesAttempt,
  usesLastAttempt,
} from "./outcome.ts";
import { parseConfig } from "./queue-config.ts";
import { indexFor } from "./queue-keys.ts";
import { retryDelayMs } from "./retry-delay.ts";
import { causeOfUndoing, FAILED_UNDO_OFFSET, isUndoing, withUndoFailure } from "./undoing.ts";

const bulkGroupsMin = 200;
const notDelayed = { runAt: undefined, waits: undefined, pause: undefined, isThrottled: undefined };

type Failure = Extract<Outcome, { kind: "failed" | "crashed" }>;

/** A job that has finished or was removed unfinished, and whose end concerns other jobs. */
export interface Departure {
  readonly id: string;
  readonly record: JobRecord;
  /** Whether it is a child that keeps its journal for a retry of its parent. */
  readonly isSuspended?: true;
}

/**
 * All that one transaction does to a queue; every change of a job's state is here. Its reads are
 * not from one snapshot, but each adds the conditions that make the commit check it.
 */
export class QueueChange {
  readonly store: QueueReader;
  readonly draft = new Draft();
  /** Whether completed jobs are removed if the store has no room for the transaction. */
  mayEvict = false;
  /** Whether the transaction also runs the user's code, which may take any time and read anything. */
  isShared = false;
  /** Whether the caller is a worker that checks `due/group/` after the commit. See `GroupChange.seal`. */
  mayDefer = false;
  /** Whether jobs that end an attempt drop their earlier failures, to save space. */
  forgetsFailures = false;
  readonly departures: Departure[] = [];
  /** The removed children that had not completed. The commit decides whether their journals stay. */
  readonly removedChildren = new Map<string, Departure>();
  /** The new jobs. They get their places in the index when the transaction commits. */
  readonly added = new Map<string, JobRecord>();
  readonly #groups = new Map<string, GroupChange>();
  /** The jobs that have been loaded, as this change has left them. */
  #jobs: Map<string, StoredJob | undefined> | undefined;
  #bare: Set<string> | undefined;
  #values: Map<string, Promise<string | undefined>> | undefined;
  #reading: Promise<Basis> | undefined;
  #basis: Basis | undefined;
  #isBasisAssumed = false;
  /** Whether the draft involves ranges of keys, apart from those of its groups. */
  #hasRanges = false;
  #isLean = false;

  /** With a `basis`, ending the attempts of jobs that have no group or link needs no read. */
  constructor(store: QueueReader, basis?: Basis) {
    this.store = store;
    this.#basis = basis;
  }

  /** Lets the change use a full store's job reserve, and so drops results and long errors. */
  useReserve(): void {
    this.#isLean = this.forgetsFailures = true;
    this.draft.require(usingReserve(this.store.keys.prefix));
  }

  get usesReserve(): boolean {
    return this.#isLean;
  }

  /** Takes the settings from a worker, whose watch keeps them up to date, instead of reading them. */
  assumeBasis(basis: Basis): void {
    this.#basis = basis;
    this.#isBasisAssumed = true;
  }

  /** Reads the basis if it was only assumed. Its revision must be current for the order of new jobs. */
  async confirmBasis(): Promise<void> {
    if (!this.#isBasisAssumed) return;
    this.#isBasisAssumed = false;
    this.#basis = undefined;
    await this.basis();
  }

  /**
   * Takes an active job from its worker instead of reading it. The commit checks that nobody has changed it.
   * `isBare` says that no attempt has stored a step, output or progress.
   */
  assumeJob(job: ClaimedJob, isBare: boolean): void {
    if (isBare && job.record.version === EXTENDED)
      this.#bare = (this.#bare ?? new Set()).add(job.id);
    this.#jobs ??= new Map();
    this.#jobs.set(job.id, job);
    this.draft.require({ key: this.store.keys.active(job.id), modRevision: job.claim.token });
  }

  /** Reads a job as this change has left it, and makes the commit depend on what it was before. */
  async load(id: string): Promise<StoredJob | undefined> {
    const { store } = this;
    this.#jobs ??= new Map();
    const jobs = this.#jobs;
    if (this.#basis === undefined && this.added.has(id)) await this.basis();
    if (this.added.has(id)) return { id, record: this.added.get(id)! };
    if (jobs.has(id)) return jobs.get(id);
    const [jobKey, activeKey] = [store.keys.job(id), store.keys.active(id)];
    const [job, active] = await Promise.all([
      store.read(jobKey),
      store.read(activeKey),
      this.basis(),
    ]);
    const [[stored], [claimed]] = [job.entries, active.entries];
    if (stored === undefined || jobs.has(id)) return jobs.get(id);
    this.draft.require(
      { key: jobKey, modRevision: stored.modRevision },
      { key: activeKey, modRevision: claimed?.modRevision ?? 0 },
    );
    const claim = claimed && {
      entry: parse<ActiveEntry>(claimed.value),
      token: claimed.createRevision,
    };
    jobs.set(id, { id, record: parseRecord(stored.value), claim });
    return jobs.get(id);
  }

  /** Whether this change has removed the job. */
  hasErased(id: string): boolean {
    return this.draft.writes.get(this.store.keys.job(id))?.kind === "delete" && !this.added.has(id);
  }

  /** Like `load`, for a key that holds JSON. */
  async value<Value>(key: string): Promise<Value | undefined> {
    const { draft } = this;
    const isWritten = () => draft.writes.has(key) || draft.isCleared(key);
    this.#values ??= new Map();
    if (!isWritten() && !this.#values.has(key)) this.#values.set(key, this.#readValue(key));
    let text = await this.#values.get(key);
    if (isWritten()) {
      const write = draft.writes.get(key);
      text = write?.kind === "put" ? write.value : undefined;
    }
    return text === undefined ? undefined : parse<Value>(Buffer.from(text));
  }

  /** Lets `value` return a key that the caller has read. */
  remember(key: string, stored: Pick<KeyRecord, "value" | "modRevision"> | undefined): void {
    this.#values ??= new Map();
    if (this.#values.has(key) || this.draft.writes.has(key)) return;
    this.draft.require({ key, modRevision: stored?.modRevision ?? 0 });
    this.#values.set(key, Promise.resolve(stored && textOf(stored.value)));
  }

  async #readValue(key: string): Promise<string | undefined> {
    const [stored] = (await this.store.read(key)).entries;
    this.draft.require({ key, modRevision: stored?.modRevision ?? 0 });
    return stored && textOf(stored.value);
  }

  /** Adds a job under an id that is free. Without an id, it gets a new one. */
  insert(given: string | undefined, record: JobRecord, json: string): string {
    const id = given ?? this.order();
    this.added.set(id, record);
    this.draft.put(this.store.keys.data(id), json);
    return id;
  }

  /** Adds a job that has no delay, without checking for room or its id. Needs a given basis. */
  addPlain(record: JobRecord, json: string, id = this.order()): string {
    this.draft.put(this.store.keys.data(id), json);
    this.#enqueue(id, record);
    return id;
  }

  /** Makes a delayed job wait for a worker. A paused job gets its old place back. */
  promote(job: StoredJob, fields?: Partial<JobRecord>): void {
    const { keys } = this.store;
    const { key, waits, pause, priority } = job.record;
    const ready = { ...fields, ...notDelayed };
    if (waits === undefined) return this.reschedule(job, changed(job.record, ready));
    this.draft.delete(keys.prefix + key);
    this.#endPause(job.record);
    // 0.4.0 did not store the place.
    const from = pause
      ? keys.prefix + pause.from
      : keys.readyAt(priority) + sortable(0) + this.order();
    this.#enqueue(job.id, changed(job.record, ready), from);
  }

  #pause(
    { id, claim }: ClaimedJob,
    record: JobRecord,
    { waits: open, unconfirmedMs }: Pause,
    failedSteps: readonly string[],
  ): void {
    const { keys } = this.store;
    const waits = open.map(storedWait).map((wait) => {
      const hasFailed = wait.isBackoff && failedSteps.includes(wait.name);
      return hasFailed ? { ...wait, failedAt: this.store.now() } : wait;
    });
    const runAt = Math.min(...open.map(({ until }) => until));
    const certainAt = this.store.now() + unconfirmedMs;
    const key = keys.unconfirmed(claim.entry.worker) + sortable(certainAt) + id;
    if (certainAt < runAt) this.draft.put(key, "");
    const unconfirmed = certainAt < runAt ? keys.relative(key) : undefined;
    const pause = { token: claim.token, from: claim.entry.from, unconfirmed };
    const paused = changed(record, { waits, pause, wokenAt: undefined, isRechecked: undefined });
    this.#delay(id, paused, runAt, { isBackoff: failedSteps.length > 0 });
  }

  #endPause({ pause }: JobRecord): void {
    if (pause?.unconfirmed) this.draft.delete(this.store.keys.prefix + pause.unconfirmed);
  }

  /** Gives a job that is neither active nor waiting a new record, and the place that its `runAt` calls for. */
  reschedule({ id, record: before }: StoredJob, record: JobRecord): void {
    if (this.added.has(id)) return void this.added.set(id, record);
    this.draft.delete(this.store.keys.prefix + before.key);
    this.#place(id, record);
  }

  /** Gives a failed job a new set of attempts, and drops a deadline that has passed. `fields` may delay it. */
  revive(job: StoredJob, fields?: Partial<JobRecord>): void {
    const deadline = deadlineAfterRetry(this, job.record);
    const fresh = { ...freshAttempts(job.record), finishedAt: undefined, deadline, ...fields };
    const record = changed(job.record, fresh);
    this.reschedule(job, record);
    watchDeadline(this, job.id, record);
  }

  /** Changes fields of an unfinished job that do not affect its place, and makes it `EXTENDED`. */
  async extend(job: StoredJob, fields?: Partial<JobRecord>): Promise<JobRecord> {
    const { id, claim } = job;
    const { keys } = this.store;
    if (job.record.version === EXTENDED && fields === undefined) return job.record;
    const record = changed(job.record, { ...fields, version: EXTENDED });
    if (claim !== undefined) this.#write(id, record, keys.prefix + record.key, claim);
    else if (this.added.has(id) || record.runAt !== job.record.runAt) this.reschedule(job, record);
    else await this.#extendInPlace(id, record);
    return record;
  }

  async #extendInPlace(id: string, record: JobRecord): Promise<void> {
    const { keys } = this.store;
    const { key, isNext } = await this.#locate(id, record);
    const moved = keys.placeFor(key, EXTENDED);
    this.#requireEntry(key);
    this.draft.delete(key);
    // The entry keeps its age, unless this change has only just made it.
    const [stored] = await this.store.values([key]);
    const since = (stored && parse<WaitingEntry>(stored).since) ?? this.store.now();
    const isDelayed = record.state === "delayed";
    const entry: Entry = isDelayed ? { id, bytes: record.bytes } : entryOf(id, record, since);
    this.draft.put(moved, JSON.stringify(entry));
    const next: NextEntry = { id, key: keys.relative(moved) };
    if (isNext) this.draft.put(keys.next(record.group!), JSON.stringify(next));
    this.#write(id, record, isNext ? keys.prefix + record.key : moved);
    // A worker that has read the index and its twin in between may have seen the job in neither.
    this.draft.put(isDelayed ? keys.delay : keys.wake, "");
  }

  /**
   * Ends the attempt of an active job. A job that was canceled meanwhile is removed. `failedSteps` names
   * the waits of a pause that follow a failed attempt.
   */
  end(job: ClaimedJob, whole: Outcome, failedSteps: readonly string[] = []): void {
    const { id, claim } = job;
    const { keys } = this.store;
    const { isCanceled, afterCancel } = claim.entry;
    if (afterCancel === "restart")
      return this.#enqueue(id, this.#unclaim(job, 0), keys.prefix + claim.entry.from);
    const outcome = this.#isLean ? leanOutcome(whole) : whole;
    const isCounted = usesAttempt(outcome) && !isUndoing(job.record) && afterCancel !== "undo";
    let record = this.#unclaim(job, isCounted ? 1 : 0);
    const { lastSpan } = outcome;
    if (lastSpan !== undefined && !this.#isLean)
      record = changed(record, { lastSpan: outcome.kind === "completed" ? undefined : lastSpan });
    if (afterCancel === "undo") return this.#undo(job, record, true);
    if (isCanceled) return this.#erase(id, record, afterCancel === "suspend");
    switch (outcome.kind) {
      case "canceled":
        return record.undo ? this.#undo(job, record, true) : this.#erase(id, record);
      case "completed": {
        const { result, isDropped: isResultDropped } = outcome;
        const completed = changed(record, { result, isResultDropped, undo: undefined });
        return this.#finish(id, completed, "completed", this.#bare?.has(id));
      }
      case "undone":
        if (record.undo!.isCanceled) return this.#erase(id, record);
        return this.#finish(id, changed(record, { undo: { state: "done" } }), "failed");
      case "released":
        for (const permit of outcome.permits ?? []) this.draft.delete(permit);
        return this.#enqueue(id, record, keys.prefix + claim.entry.from);
      case "throttled": {
        for (const permit of outcome.permits) this.draft.delete(permit);
        const throttled = changed(record, { startedAt: job.record.startedAt, isThrottled: true });
        return this.#delay(id, throttled, outcome.runAt);
      }
      case "crashed":
      case "failed":
        return this.#endFailure(job, record, outcome);
      case "postponed":
        return this.#delay(id, record, outcome.runAt);
      case "parked":
        return this.#pause(job, record, outcome.pause, failedSteps);
      default:
        assertNever(outcome);
    }
  }

  /** `record` is the job's record without its claim. */
  #endFailure(job: ClaimedJob, record: JobRecord, outcome: Failure): void {
    const { id, claim } = job;
    const isLast = usesLastAttempt(outcome, job.record);
    const failed = this.#failed(record, outcome, isLast);
    if (isLast && failed.undo?.state === "declared") return this.#undo(job, failed, undefined);
    if (isLast) return this.#finish(id, failed, "failed");
    if (outcome.kind === "crashed") return this.#enqueue(id, failed, this.#keyAfterCrash(job));
    // Jobs that were claimed together share a token, so their keys set them apart.
    const delayMs =
      outcome.delayMs ?? retryDelayMs(record.backoff, failuresInARow(failed), claim.entry.from);
    this.#delay(id, failed, this.store.now() + Math.ceil(delayMs), { isBackoff: true });
  }

  /** Returns an active job to its old place, where a worker takes it to undo its steps. */
  #undo({ id, claim }: ClaimedJob, record: JobRecord, isCanceled: true | undefined): void {
    const undoing = changed(record, this.#beginUndoing(record, isCanceled));
    this.#enqueue(id, undoing, this.store.keys.prefix + claim.entry.from);
  }

  #beginUndoing(
    { brood: familyId, parent }: JobRecord,
    isCanceled: true | undefined,
  ): Partial<JobRecord> {
    // The children must not ship while their parent refunds.
    if (familyId !== undefined)
      markOrphans(this, familyId, isCanceled && parent === undefined ? true : { suspendFrom: "" });
    return { undo: { state: "running", isCanceled } };
  }

  /** Returns a dead worker's job to the queue without counting the attempt (rule: crash-suspects). */
  excuse(job: ClaimedJob): void {
    const record = changed(this.#unclaim(job, 0), { excused: (job.record.excused ?? 0) + 1 });
    this.#enqueue(job.id, record, this.#keyAfterCrash(job));
  }

  /** The suspect that started last is the likeliest cause, so it goes first, where it runs alone longest. */
  #keyAfterCrash({ record, claim }: ClaimedJob): string {
    const { keys } = this.store;
    if (!isSuspect(record)) return keys.prefix + claim.entry.from;
    const latestFirst = sortable(0) + sortable(Number.MAX_SAFE_INTEGER - claim.token);
    return keys.readyAt(record.priority) + latestFirst + this.order();
  }

  /** Completes an active job without keeping it. */
  completeAndRemove(job: ClaimedJob, outcome: Outcome): void {
    const lean = leanOutcome(outcome);
    invariant(lean.kind === "completed", `job ${job.id} is removed although it has ${lean.kind}`);
    const { result, isDropped: isResultDropped } = lean;
    const record = this.#unclaim(job, 1);
    this.#reserveId(job.id, record);
    this.#depart(job.id, changed(record, { state: "completed", result, isResultDropped }));
    this.#deleteKeys(job.id, record);
  }

  #unclaim({ id, record, claim }: ClaimedJob, attempts: 0 | 1): JobRecord {
    invariant(record.state === "waiting", `job ${id} is both active and ${record.state}`);
    this.draft.delete(this.store.keys.active(id));
    return changed(record, {
      hasSlot: record.group === undefined ? undefined : true,
      startedAt: claim.entry.startedAt,
      attempts: record.attempts + attempts,
      earlier: this.forgetsFailures ? undefined : record.earlier,
    });
  }

  #failed(record: JobRecord, outcome: Failure, isLast: boolean): JobRecord {
    const crash = outcome.kind === "crashed" && { crashes: (record.crashes ?? 0) + 1 };
    // The job keeps the error that has ended it.
    if (isUndoing(record)) {
      const undo = withUndoFailure(record.undo!, outcome.error, isLast);
      return changed(record, { ...crash, undo, ...(isLast && { error: causeOfUndoing(record) }) });
    }
    return changed(record, {
      ...(outcome.kind === "failed" ? { failedStepSince: outcome.failedStepSince } : crash),
      ...(isLast && { failedStep: outcome.kind === "failed" ? outcome.step : undefined }),
      ...withFailure(record, outcome.error, this.store.now()),
      ...(this.forgetsFailures && { earlier: undefined }),
    });
  }

  /** Tells the waiting workers that an active job has ended, if a limit holds them back. */
  wakeIfLimited(): void {
    if (this.known.config.concurrency !== null) this.draft.put(this.store.keys.wake, "");
  }

  /** Changes the entry of an active job, and makes its worker read it. */
  markActive({ id, record, claim }: ClaimedJob, marks: Partial<ActiveEntry>): void {
    const entry = { ...claim.entry, ...marks };
    this.#jobs?.set(id, { id, record, claim: { entry, token: claim.token } });
    this.draft.put(this.store.keys.active(id), JSON.stringify(entry));
    this.draft.put(this.store.keys.cancel, "");
  }

  /** Like `remove` for an unfinished job, but one with steps to undo is removed only after that. */
  async cancel(job: StoredJob): Promise<void> {
    const { id, record, claim } = job;
    if (record.undo === undefined || this.added.has(id)) return await this.remove(job);
    if (isUndoing(record)) await this.extend(job, { undo: { ...record.undo, isCanceled: true } });
    else if (claim !== undefined) {
      if (claim.entry.isCanceled) return;
      this.markActive({ id, record, claim }, { isCanceled: true, afterCancel: "undo" });
    } else if (record.state === "delayed") this.promote(job, this.#beginUndoing(record, true));
    else await this.extend(job, this.#beginUndoing(record, true));
  }

  /** Fails a job that is not active because of its deadline. One with steps to undo fails only after that. */
  async expire(job: StoredJob, error: JobError): Promise<void> {
    const { id, record } = job;
    const isBetweenAttempts =
      record.startedAt === undefined || (record.waits === undefined && isBackingOff(record));
    const counted = changed(record, { attempts: record.attempts + Number(!isBetweenAttempts) });
    const failure = isBetweenAttempts ? { error } : withFailure(counted, error, this.store.now());
    const fields = { ...failure, attempts: counted.attempts, failedStep: undefined };
    if (record.undo === undefined) {
      await this.#withdraw(job);
      return this.#finish(id, changed(record, { ...fields, ...notDelayed }), "failed");
    }
    const undoing = { ...fields, ...this.#beginUndoing(record, undefined) };
    if (record.state === "delayed") this.promote(job, undoing);
    else await this.extend(job, undoing);
  }

  /** Removes a job. If a worker runs it, it is only marked, and keeps its slot until its attempt ends. */
  async remove({ id, record, claim }: StoredJob, { suspends = false } = {}): Promise<void> {
    const { keys } = this.store;
    if (this.added.delete(id)) return this.#erase(id, record);
    if (claim !== undefined) {
      // A worker that has left never returns, and there may be no other to recover its jobs.
      const [worker] = await this.store.values([keys.workers + claim.entry.worker]);
      if (worker === undefined) {
        this.#erase(id, this.#unclaim({ id, record, claim }, 0), suspends);
        return this.wakeIfLimited();
      }
      const afterCancel = suspends ? "suspend" : undefined;
      return this.markActive({ id, record, claim }, { isCanceled: true, afterCancel });
    }
    await this.#withdraw({ id, record });
    this.#erase(id, record, suspends);
  }

  /** Takes a job that is not active out of its index. */
  async #withdraw({ id, record }: StoredJob): Promise<void> {
    const { key, isNext } = await this.#locate(id, record);
    if (isNext) this.group(record.group!).freeSlot(id, { isNext });
    else if (isHeldBack(record)) this.group(record.group!).withdraw(key);
    this.#requireEntry(key);
    this.draft.delete(key);
    this.#endPause(record);
  }

  /** Finds the index key of a job that is not active. Admitting a job of a group leaves its record as it was. */
  async #locate(id: string, record: JobRecord): Promise<{ key: string; isNext: boolean }> {
    const { keys } = this.store;
    if (isHeldBack(record)) {
      const nextKey = keys.next(record.group!);
      const written = this.draft.writes.get(nextKey);
      const [stored] =
        written?.kind === "put" ? [Buffer.from(written.value)] : await this.store.values([nextKey]);
      const next = stored && parse<NextEntry>(stored);
      if (next?.id === id) return { key: keys.prefix + next.key, isNext: true };
    }
    return { key: keys.prefix + record.key, isNext: false };
  }

  #requireEntry(key: string): void {
    if (!this.draft.writes.has(key)) this.draft.require({ key, exists: true });
  }

  group(name: string): GroupChange {
    const group = this.#groups.get(name) ?? new GroupChange(this.store, this.draft, name);
    this.#groups.set(name, group);
    return group;
  }

  /** Completes the draft. No job may change afterwards. */
  async seal(): Promise<void> {
    if (this.added.size > 0 && this.isShared) {
      // The jobs must go behind those of every transaction whose writes this one may have read.
      this.#basis = this.#reading = undefined;
      await this.basis();
    }
    for (const [id, record] of this.added) {
      this.#place(id, record);
      watchDeadline(this, id, record);
    }
    this.#hasRanges = this.draft.hasRanges;
    if (this.#groups.size === 0) return;
    const basis = await this.basis();
    const how = { mayDefer: this.mayDefer, isBulk: this.#groups.size > bulkGroupsMin };
    await Promise.all([...this.#groups.values()].map((one) => one.seal(basis, how)));
  }

  /** Adds the keys of the sealed change to `footprint`. Returns false if single keys cannot describe it. */
  describe({ reads, writes, signals }: Footprint): boolean {
    const { keys } = this.store;
    for (const { key } of this.draft.conditions) if (typeof key === "string") reads.push(key);
    for (const [key, write] of this.draft.writes) {
      const isSignal = write.kind === "put" && write.value === "" && key.startsWith(keys.live);
      (isSignal ? signals : writes).push(key);
    }
    // This key stands for all those of a group.
    for (const name of this.#groups.keys()) writes.push(keys.next(name));
    return !this.#hasRanges;
  }

  /**
   * Reads the settings. The read's revision is later than any add that was acknowledged before this
   * change began, so jobs are ordered as they were added, across processes.
   */
  async basis(): Promise<Basis> {
    if (this.#basis !== undefined) return this.#basis;
    this.#reading ??= this.store.read(this.store.keys.config).then(({ entries, revision }) => {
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

  /** `load` and `seal` have read the basis by the time that a job is moved. */
  get known(): Basis {
    return this.#basis!;
  }

  /** Returns a new, unique key part. */
  order(): string {
    return newOrder(this.store.clock, this.known.revision);
  }

  #place(id: string, record: JobRecord): void {
    if (record.runAt === undefined) this.#enqueue(id, record);
    else this.#delay(id, record, record.runAt);
  }

  #enqueue(id: string, record: JobRecord, readyKey?: string): void {
    const { keys } = this.store;
    const { priority, version } = record;
    const entry = entryOf(id, record, this.store.now());
    const { group } = entry;
    const prefix = group === undefined ? keys.readyAt(priority, version) : keys.standby(group);
    const key = readyKey === undefined ? prefix + this.order() : keys.placeFor(readyKey, version);
    this.#write(id, changed(record, { state: "waiting", runAt: undefined }), key);
    if (group !== undefined) return this.group(group).arrive(key, entry);
    this.draft.put(key, JSON.stringify(entry));
    this.draft.put(keys.wake, "");
  }

  #delay(id: string, record: JobRecord, runAt: number, { isBackoff = false } = {}): void {
    const { keys } = this.store;
    const delayed = changed(record, { state: "delayed", runAt });
    this.#index(id, delayed, keys.delayed, runAt, delayMark(isBackoff));
    this.draft.put(keys.delay, "");
    // Its start may not have been followed by the next admission yet.
    if (record.hasSlot && !record.isThrottled && this.known.config.groupConcurrency > 1)
      this.group(record.group!).started(id);
  }

  /** A job without a journal becomes `PLAIN`, which lets an exchange trim it. */
  #finish(id: string, record: JobRecord, state: "completed" | "failed", isBare = false): void {
    const finishedAt = this.store.now();
    if (isBare) this.draft.require({ key: { prefix: this.store.keys.steps(id) }, count: 0 });
    const finished = changed(record, {
      version: isBare ? PLAIN : record.version,
      state,
      finishedAt,
      hasSlot: undefined,
      trace: undefined,
      brood: state === "failed" ? record.brood : undefined,
    });
    this.#leaveGroup(id, record);
    forgetDeadline(this, id, record);
    if (record.version === EXTENDED) this.#depart(id, changed(record, { state }));
    const offset = record.undo?.state === "failed" ? FAILED_UNDO_OFFSET : 0;
    this.#index(id, finished, this.store.keys.finished(state), offset + finishedAt);
    this.#reserveId(id, record);
  }

  #depart(id: string, record: JobRecord): void {
    if (isLinked(record)) this.departures.push({ id, record });
  }

  #reserveId(id: string, { uniqueForMs }: JobRecord): void {
    if (uniqueForMs) this.draft.put(this.store.keys.unique(id), "", uniqueForMs);
  }

  #erase(id: string, record: JobRecord, isSuspended = false): void {
    if (isSuspended) this.departures.push({ id, record, isSuspended });
    else if (record.finishedAt === undefined) this.#depart(id, record);
    const mayBeRetained = record.parent !== undefined && record.state !== "completed";
    if (mayBeRetained && !isSuspended) this.removedChildren.set(id, { id, record });
    this.#deleteKeys(id, record, isSuspended || mayBeRetained);
  }

  #deleteKeys(id: string, record: JobRecord, keepsJournal = false): void {
    const { keys } = this.store;
    this.#leaveGroup(id, record);
    forgetDeadline(this, id, record);
    this.#jobs?.set(id, undefined);
    this.draft.delete(keys.job(id));
    this.draft.delete(keys.data(id));
    if (keepsJournal) this.draft.delete(keys.progress(id));
    else this.deleteSteps(id, record);
  }

  /** Deletes the keys that only an `EXTENDED` job has. */
  deleteSteps(id: string, { version, state, brood: familyId }: JobRecord): void {
    if (version !== EXTENDED) return;
    if (state === "failed" && familyId !== undefined) markOrphans(this, familyId, true);
    this.draft.delete(this.store.keys.progress(id));
    this.draft.clear(this.store.keys.steps(id));
  }

  #leaveGroup(id: string, { group, hasSlot }: JobRecord): void {
    if (hasSlot) this.group(group!).freeSlot(id, { isNext: false });
  }

  #index(id: string, record: JobRecord, index: string, time: number, mark = ""): void {
    const key = indexFor(index, record.version) + sortable(time) + this.order() + mark;
    const bytes = record.bytes + (record.result?.length ?? 0);
    const entry: Entry =
      record.state === "failed"
        ? { id, bytes, brood: record.brood, mayBeRetained: record.parent && true }
        : { id, bytes };
    this.draft.put(key, JSON.stringify(entry));
    this.#write(id, record, key);
  }

  #write(id: string, record: JobRecord, key: string, claim?: StoredJob["claim"]): void {
    const { keys } = this.store;
    const placed = changed(record, { key: keys.relative(key) });
    checkRecord(id, placed);
    this.#jobs?.set(id, { id, record: placed, claim });
    this.draft.put(keys.job(id), recordJson(placed));
  }
}

/** Whether a job waits for its first start in its group. */
export function isHeldBack({ group, state, hasSlot }: JobRecord): boolean {
  return group !== undefined && state === "waiting" && !hasSlot;
}

function entryOf(id: string, record: JobRecord, since: number): WaitingEntry {
  const { bytes, priority } = record;
  const group = record.hasSlot ? undefined : record.group;
  const version = record.version === EXTENDED ? EXTENDED : undefined;
  const hasBegun = version && (record.startedAt ?? record.parent) !== undefined ? true : undefined;
  const entry: WaitingEntry = { id, bytes, priority, since, group, hasBegun, version };
  return isSuspect(record)
    ? { ...entry, isSuspect: true, isPrimeSuspect: isPrimeSuspect(record) }
    : entry;
}
