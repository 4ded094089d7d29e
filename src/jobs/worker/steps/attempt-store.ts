import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Backoff } from "../../../base/timing/backoff.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { KeyRange } from "../../../client/api/kv/range.ts";
import { type TxnCondition, type TxnStep, txnParts } from "../../../client/api/kv/txn-steps.ts";
import { isFull } from "../../../client/api/retry.ts";
import { retryBackoff } from "../../../coordination/internal/retry-backoff.ts";
import type { Transaction } from "../../../coordination/transact/transaction.ts";
import { asPermanent } from "../../api/job-errors.ts";
import { isTracing, traceSend } from "../../api/trace-spans.ts";
import { unchanged } from "../../core/exchanges.ts";
import { addChildren, type NewChildren } from "../../store/add-children.ts";
import { afterProgress, failuresInARow } from "../../store/attempts.ts";
import { pauseUntil } from "../../store/configure.ts";
import { batchesOf } from "../../store/job-adder.ts";
import {
  type ActiveEntry,
  type ClaimedJob,
  changed,
  EXTENDED,
  familyIdOf,
  parse,
  recordJson,
} from "../../store/job-record.ts";
import type { EntryWrite, StoredStep } from "../../store/journal-entry.ts";
import type { OpenWait } from "../../store/outcome.ts";
import type { PreparedJob } from "../../store/prepare-job.ts";
import type { QueueChange } from "../../store/queue-change.ts";
import { RELATIVE_KEYS } from "../../store/queue-keys.ts";
import type { QueueStore } from "../../store/queue-store.ts";
import {
  type Children,
  type LoadedJournal,
  readChildren,
  readJournal,
} from "../../store/read-journal.ts";
import { type OutputState, readOutputState } from "../../store/stored-output.ts";
import { cancelGracefully } from "../../store/waits.ts";
import type { Claim } from "../claims.ts";
import { withinHookLimit } from "../hook-limit.ts";
import type { OutputBatch } from "../output/output-log.ts";
import { ifFull, type ReservePolicy } from "../reserve-policy.ts";
import { isWorthRetrying, WRITE_RETRIES_MAX } from "../retries.ts";
import type { DoneStep, News, NewsRequest, StepStore, Write } from "./attempt-port.ts";
import { overError } from "./call.ts";
import type { JournalCache } from "./journal-cache.ts";
import { readNews } from "./read-news.ts";
import type { SharedWrites, WriteKind } from "./shared-writes.ts";

/** An attempt, as its `AttemptStore` sees it. */
export interface StoringAttempt {
  readonly claim: Claim;
  readonly isOver: boolean;
  readonly sharedWrites: SharedWrites;
  readonly journals: JournalCache;
  readonly reserve: ReservePolicy;
  readonly output: { flush(): Promise<void> } | undefined;
  inContext<T>(start: () => T): T;
  /** Called with the store's refusal when a write has to wait for free space. */
  onFull(error: unknown): void;
  /** Called with the job's active entry, or without one if the attempt no longer holds the job. */
  onClaimRead(entry: ActiveEntry | undefined): void;
}

/** Puts a key, or deletes it if there is no value. */
type KeyWrite = readonly [key: string, value: string | undefined];

/** Decides how much of a full store's job reserve a write may use: all, a part, or none. */
type Weight = "lean" | "large" | "optional";

/** The most entries, timeouts or retried children in one transaction. */
const partMax = 100;
/** A step with up to this many characters may use the whole job reserve of a full store. */
const leanStepChars = 400;
/** The same for an entry, which may hold an error with its stack. */
const leanEntryChars = 3_000;

/** Writes for a running attempt. Each commit checks that the attempt still holds its job. */
export class AttemptStore implements StepStore {
  /** Whether `load` has found that an earlier run has emitted values. */
  hasOutput = false;
  /** Whether the handler has called a step or a wait. */
  isUsed = false;
  readonly #store: QueueStore;
  readonly #attempt: StoringAttempt;
  #changesRecord = false;
  /** Settles with the first write, which makes the job `EXTENDED`. Others would conflict with it. */
  #extending: Promise<unknown> | undefined;
  #firstChildren: Promise<unknown> | undefined;
  /** The revision of the active entry that `#put` last passed to the attempt. */
  #claimRevision: number | undefined;

  constructor(store: QueueStore, attempt: StoringAttempt) {
    this.#store = store;
    this.#attempt = attempt;
  }

  /** Whether no write of this attempt, confirmed or not, has made the record differ from the claim's. */
  get knowsRecord(): boolean {
    return this.#job.record.version === EXTENDED && !this.#changesRecord;
  }

  async load(): Promise<LoadedJournal> {
    this.isUsed = true;
    const { journals, claim } = this.#attempt;
    const journal = await this.#persist(() =>
      readJournal(this.#store, this.#job, journals.readerFor(claim)),
    );
    if (journal.hasOutput) this.hasOutput = true;
    return journal;
  }

  save({ key: path, name, value, isProgress }: DoneStep, write: Write | undefined): Promise<void> {
    const key = this.#store.keys.step(this.#job.id, path);
    const isLean = write === undefined && value.length <= leanStepChars;
    const earns = isProgress && failuresInARow(this.#job.record) > 0;
    this.#changesRecord ||= earns;
    return this.#persist(
      async (progress) => {
        // A stored step never runs again, so its values must be stored first (rule: output-once).
        if (this.#attempt.output !== undefined) await this.#attempt.output.flush();
        if (write === undefined && !earns && (await this.#putAtOnce([[key, value]]))) return;
        await this.#change(isLean ? "lean" : "large", async (change, job, tx) => {
          // An earlier try may have committed without a response.
          if ((await change.value(key)) !== undefined) return;
          if (earns) await change.extend(job, afterProgress(job.record));
          progress.isInWrites = true;
          await withinHookLimit(this.#store, "onComplete", write?.(tx));
          progress.isInWrites = false;
          change.draft.put(key, value);
        });
      },
      `the result or the writes of step ${JSON.stringify(name)}`,
    );
  }

  /** Stores a key that only observers read, such as the job's progress. Tries once. */
  async saveReport(key: string, json: string): Promise<void> {
    await this.#set([[key, json]], "optional");
  }

  async loadOutput(): Promise<OutputState> {
    const { id, record } = this.#job;
    if (record.version !== EXTENDED) return { bytes: 0, sources: new Map() };
    return await this.#persist(() => readOutputState(this.#store, id), "the output", {
      outlasts: true,
    });
  }

  /** In a full store, it rejects, unless the batch `isLean` because it has no values. */
  async saveOutput({ chunk, sources }: OutputBatch, isLean: boolean): Promise<void> {
    const { keys } = this.#store;
    const { id } = this.#job;
    const writes = sources.map(([name, value]): KeyWrite => [keys.outputSources(id) + name, value]);
    if (chunk !== undefined) writes.push([keys.output(id) + chunk.cursor, chunk.value]);
    if (writes.length === 0) return;
    const save = () => this.#set(writes, isLean ? "lean" : "optional", "output");
    await this.#persist(save, "the output", { outlasts: true, isOptional: !isLean });
  }

  write(entries: readonly EntryWrite[]): Promise<void> {
    const { keys } = this.#store;
    const all = entries.map(([key, value]): KeyWrite => [keys.entry(this.#job.id, key), value]);
    const undos = keys.entry(this.#job.id, "undo/");
    return this.#inParts(partsOf(all), "the job's journal", async (writes) => {
      if (this.#attempt.output !== undefined) await this.#attempt.output.flush();
      if (this.#job.record.undo === undefined && writes.some(([key]) => key.startsWith(undos)))
        return await this.#declareUndo(writes);
      const isLean = writes.every(([, value = ""]) => value.length <= leanEntryChars);
      await this.#set(writes, isLean ? "lean" : "large");
    });
  }

  /** A cancellation either sees the marked record, or keeps the step from starting (rule: complete-or-undo). */
  async #declareUndo(writes: readonly KeyWrite[]): Promise<void> {
    this.#changesRecord = true;
    await this.#change("lean", async (change, job) => {
      if (job.record.undo === undefined) {
        if (job.claim.entry.isCanceled) throw overError(job.id);
        await change.extend(job, { undo: { state: "declared" } });
      }
      for (const [key, value] of writes) change.draft.set(key, value);
    });
  }

  async check(request: NewsRequest): Promise<News> {
    const timeOut = async (change: QueueChange, { name, since, until }: OpenWait) => {
      const key = change.store.keys.step(this.#job.id, `signal/${name}`);
      if ((await change.value<StoredStep>(key))?.at === undefined)
        change.draft.put(key, JSON.stringify({ since, at: until, until }));
    };
    await this.#inParts(partsOf(request.timeouts), "a timeout", (waits) =>
      this.#change("lean", (change) => Promise.all(waits.map((wait) => timeOut(change, wait)))),
    );
    return await this.#persist(() => readNews(this.#store, this.#job, request));
  }

  async addChildren(children: NewChildren): Promise<number> {
    if (familyIdOf(this.#job.record) !== undefined) return await this.#addTraced(children);
    // The first call gives the record its `familyId`, and would conflict with all the others.
    if (this.#firstChildren !== undefined)
      return await this.#firstChildren.then(() => this.#addTraced(children));
    const first = this.#addTraced(children);
    this.#firstChildren = Promise.allSettled([first]);
    return await first;
  }

  #addTraced(children: NewChildren): Promise<number> {
    if (!isTracing() || children.jobs.length === 0) return this.#addChildren(children);
    const jobs = children.jobs.map(({ job }) => job);
    const add = (stamped: readonly PreparedJob[]) =>
      this.#addChildren({
        ...children,
        jobs: children.jobs.map(({ index }, at) => ({ index, job: stamped[at]! })),
      });
    return this.#attempt.inContext(() =>
      traceSend(children.queue, jobs, add, jobs[0]!.record.trace),
    );
  }

  async #addChildren({ jobs: all, ...step }: NewChildren): Promise<number> {
    const batches = batchesOf(all, ({ job }) => [job]);
    const parts = step.areRetried ? batches.flatMap(partsOf) : batches;
    let left = all.length;
    this.#changesRecord = true;
    await this.#inParts(
      parts,
      `the children of step ${JSON.stringify(step.step)}`,
      async (jobs) => {
        const room = await this.#change("large", (change, job, tx) =>
          addChildren(this.#store.changesIn(tx), change, job, { ...step, jobs }),
        );
        if (room === undefined) left -= jobs.length;
        else parts.splice(0, parts.length, jobs.slice(0, room));
      },
    );
    return left;
  }

  readChildren(step: string): Promise<Children | undefined> {
    return this.#persist(async () => (await readChildren(this.#store, this.#job, step)).get(step));
  }

  async cancelChildren(step: string): Promise<void> {
    const store = this.#store;
    const open = [...((await this.readChildren(step))?.open.values() ?? [])];
    await this.#inParts(partsOf(open), "the cancellation of the children", (children) =>
      this.#change("lean", async (_change, _job, tx) => {
        for (const { queue, id } of children) {
          const change = store.changesIn(tx).of(store.sibling(queue));
          const child = await change.load(id);
          if (child) await cancelGracefully(change, child);
        }
      }),
    );
  }

  pauseQueue(until: number): Promise<void> {
    return this.#persist(() => this.#change("lean", (change) => pauseUntil(change, until)));
  }

  get #job(): ClaimedJob {
    return this.#attempt.claim.job;
  }

  /** Takes the parts from their list, and commits each. An empty part ends the list. */
  async #inParts<Item>(
    parts: (readonly Item[])[],
    what: string,
    commit: (part: readonly Item[]) => Promise<unknown>,
  ): Promise<void> {
    for (let part = parts.shift(); part?.length; part = parts.shift()) {
      try {
        await this.#persist(() => commit(part), what);
      } catch (error) {
        // The store may be configured for smaller transactions.
        if (!isEngineError(error, "INVALID_REQUEST") || part.length === 1) throw error;
        parts.unshift(part.slice(0, part.length >> 1), part.slice(part.length >> 1));
      }
    }
  }

  async #set(writes: readonly KeyWrite[], weight: Weight, kind: WriteKind = "step"): Promise<void> {
    if (await this.#putAtOnce(writes, kind)) return;
    await this.#change(weight, async ({ draft }) => {
      for (const [key, value] of writes) draft.set(key, value);
    });
  }

  /** Writes keys of the job in one round trip. Resolves to false if that takes `#change`. */
  async #putAtOnce(writes: readonly KeyWrite[], kind: WriteKind = "step"): Promise<boolean> {
    if (this.#job.record.version === EXTENDED)
      return (await this.#putByExchange(writes, kind)) || (await this.#put(writes));
    if (this.#extending !== undefined) return await this.#extending.then(() => this.#put(writes));
    const first = this.#put(writes);
    this.#extending = Promise.allSettled([first]);
    return await first;
  }

  /** Costs half as much as a transaction, but fails if a signal or `cancel` has rewritten the claim since it was read. */
  #putByExchange(all: readonly KeyWrite[], kind: WriteKind): Promise<boolean> {
    const { keys } = this.#store;
    const { job, membership } = this.#attempt.claim;
    const writes = all.map(([key, value]) => ({ key: keys.relative(key), value, ttlMs: 0 }));
    const conditions = [
      unchanged(RELATIVE_KEYS.active(job.id), this.#claimRevision ?? job.claim.token),
    ];
    return this.#attempt.sharedWrites.apply(
      membership,
      { conditions, writes, hasRevision: false },
      kind,
    );
  }

  async #put(writes: readonly KeyWrite[]): Promise<boolean> {
    const { keys, session } = this.#store;
    const { id, record, claim } = this.#job;
    const conditions: TxnCondition[] = [{ key: keys.active(id), createRevision: claim.token }];
    const steps = writes.map(
      ([key, value]): TxnStep =>
        value === undefined ? { kind: "delete", keys: key } : { kind: "put", key, value },
    );
    const extended =
      record.version === EXTENDED ? undefined : changed(record, { version: EXTENDED });
    if (extended !== undefined) {
      conditions.push({ key: keys.job(id), modRevision: { less: claim.token } });
      steps.push({ kind: "put", key: keys.job(id), value: recordJson(extended) });
    } else steps.push({ kind: "range", keys: keys.active(id) });
    const options = { signal: this.#attempt.claim.membership.lease.lost };
    try {
      const parts = txnParts(conditions, steps);
      const { succeeded, results } = await session.use((one) =>
        one.txn().of(parts).commit(options),
      );
      // The next step must not start after a cancellation that the worker has yet to hear of.
      if (succeeded && extended === undefined) {
        const active = (results.at(-1) as KeyRange).entries[0]!;
        this.#attempt.onClaimRead(parse(active.value));
        this.#claimRevision = active.modRevision;
      }
      if (succeeded && extended !== undefined && this.#job.record === record)
        this.#attempt.claim.job = { id, record: extended, claim };
      return succeeded;
    } catch (error) {
      if (isFull(error)) return false;
      throw error;
    }
  }

  /** Commits a change with the job as `EXTENDED`. */
  async #change<T>(
    weight: Weight,
    work: (change: QueueChange, job: ClaimedJob, tx: Transaction) => Promise<T>,
  ): Promise<T> {
    const { id, claim } = this.#job;
    const run = async (change: QueueChange, tx: Transaction) => {
      const job = await change.load(id);
      const held = job?.claim?.token === claim.token ? job.claim : undefined;
      this.#attempt.onClaimRead(held?.entry);
      // A job that will be suspended or undone still stores the step that it has begun.
      if (!job || !held || (held.entry.isCanceled && !held.entry.afterCancel)) throw overError(id);
      const record = await change.extend(job);
      const result = await work(change, { id, record, claim: held }, tx);
      return { result, record: (await change.load(id))!.record };
    };
    const { lost } = this.#attempt.claim.membership.lease;
    const store = this.#store;
    const { reserve } = this.#attempt;
    const commit = (prepare?: (change: QueueChange) => void) =>
      store.change((change, tx) => {
        prepare?.(change);
        return run(change, tx);
      }, lost);
    const inFullStore = () => {
      if (weight === "large") return reserve.write(id, commit);
      reserve.isShort ||= weight === "lean";
      return commit((change) => {
        change.mayEvict = true;
        if (weight === "lean") change.useReserve();
      });
    };
    const { result, record } = await commit().catch(ifFull(inFullStore));
    // Changes may overlap, and the response of an earlier one must not take the children's id away.
    if (familyIdOf(record) !== undefined || familyIdOf(this.#job.record) === undefined)
      this.#attempt.claim.job = { id, record, claim };
    return result;
  }

  /** `what` names the values that the store may refuse. With `outlasts`, it continues once the outcome is known. */
  async #persist<T>(
    work: (progress: { isInWrites: boolean }) => Promise<T>,
    what = "a wait",
    terms?: { readonly outlasts: true; readonly isOptional?: boolean },
  ): Promise<T> {
    const attempt = this.#attempt;
    const { lost } = attempt.claim.membership.lease;
    let backoff: Backoff | undefined;
    for (let failedWrites = 0; (terms?.outlasts || !attempt.isOver) && !lost.aborted;) {
      const progress = { isInWrites: false };
      try {
        return await work(progress);
      } catch (error) {
        if (lost.aborted) break;
        const hasTriedEnough = progress.isInWrites && ++failedWrites > WRITE_RETRIES_MAX;
        // Reading many results may take longer than the history lasts.
        const isPassing = isWorthRetrying(error, progress) || isEngineError(error, "COMPACTED");
        if (hasTriedEnough || !isPassing) throw refusalOf(error, what);
        if (isFull(error) && terms?.isOptional) throw error;
        if (isFull(error)) attempt.onFull(error);
        backoff ??= retryBackoff(this.#store.clock);
        await sleep(this.#store.clock, backoff.nextMs(), { signal: lost }).catch(() => undefined);
      }
    }
    throw overError(this.#job.id);
  }
}

function partsOf<Item>(items: readonly Item[]): (readonly Item[])[] {
  const length = Math.ceil(items.length / partMax);
  return Array.from({ length }, (_, at) => items.slice(at * partMax, (at + 1) * partMax));
}

/** An invalid write, such as too large a result, would be refused again. */
function refusalOf(cause: unknown, what: string): unknown {
  if (!isEngineError(cause, "INVALID_REQUEST")) return cause;
  const message = `${what} cannot be stored: ${cause.message}`;
  return asPermanent(new EngineError("INVALID_REQUEST", message, { cause }));
}
