import type { TxnCondition, TxnStep } from "@d-engine/client";
import { exchange, isFull, txnParts } from "@d-engine/client/internal";
import type { Transaction } from "@d-engine/coordination";
import { retryBackoff } from "@d-engine/coordination/internal";
import { EngineError, isEngineError, sleep } from "@d-engine/core";
import { asPermanent } from "../../api/job-errors.js";
import { type ExchangeSupport, unchanged } from "../../core/exchanges.js";
import { sortable } from "../../core/sortable.js";
import { addJobs } from "../../store/add-jobs.js";
import type { ChildResult, OpenChild } from "../../store/family.js";
import { batchesOf } from "../../store/job-adder.js";
import { type ClaimedJob, changed, EXTENDED, parse } from "../../store/job-record.js";
import type { OpenWait } from "../../store/outcome.js";
import type { QueueChange } from "../../store/queue-change.js";
import { RELATIVE_KEYS } from "../../store/queue-keys.js";
import type { QueueStore } from "../../store/queue-store.js";
import { finishedStep, RESULT_BYTES_MAX, type StoredStep } from "../../store/waits.js";
import type { Claim } from "../claims.js";
import { isWorthRetrying, WRITE_RETRIES_MAX } from "../retries.js";
import type {
  Children,
  DoneStep,
  LoadedSteps,
  NewChildren,
  StepStore,
  Write,
} from "./attempt-port.js";
import { readChildren, readSteps } from "./read-steps.js";

/** An attempt, as its `AttemptStore` sees it. */
export interface StoringAttempt {
  readonly claim: Claim;
  readonly isOver: boolean;
  readonly support: ExchangeSupport;
  /** Called with the store's refusal when a write starts to wait for free space, and without when it ends. */
  onFull(error: unknown): void;
}

/** The results of the children of one step. */
const childResultsBytesMax = 32 * 1_048_576;
/** A step with up to this many characters may use the job reserve of a full store. */
const leanStepChars = 322;

/** Writes for a running attempt. Each commit checks that the attempt still holds its job. */
export class AttemptStore implements StepStore {
  readonly #store: QueueStore;
  readonly #attempt: StoringAttempt;
  #addsChildren = false;
  /** Settles with the first write, which makes the job `EXTENDED`. Others would conflict with it. */
  #extending: Promise<unknown> | undefined;

  constructor(store: QueueStore, attempt: StoringAttempt) {
    this.#store = store;
    this.#attempt = attempt;
  }

  /** Whether no write of this attempt, confirmed or not, has made the record differ from the claim's. */
  get knowsRecord(): boolean {
    return this.#job.record.version === EXTENDED && !this.#addsChildren;
  }

  load(): Promise<LoadedSteps> {
    return this.#persist(() => readSteps(this.#store, this.#job));
  }

  async save({ name, since, json }: DoneStep, write: Write | undefined): Promise<void> {
    const key = this.#store.keys.step(this.#job.id, `step/${name}`);
    const value = finishedStep(since, this.#store.now(), json);
    const isLean = write === undefined && value.length <= leanStepChars;
    await this.#persist(
      async (progress) => {
        if (write === undefined && (await this.#putAtOnce(key, value))) return;
        await this.#change(isLean, async (change, _, tx) => {
          // An earlier try may have committed without a response.
          if ((await change.value(key)) !== undefined) return;
          progress.isInWrites = true;
          await write?.(tx);
          progress.isInWrites = false;
          change.draft.put(key, value);
        });
      },
      `the result or the writes of step ${JSON.stringify(name)}`,
    );
  }

  /** Tries once. */
  async saveProgress(json: string): Promise<void> {
    const key = this.#store.keys.progress(this.#job.id);
    if (await this.#putAtOnce(key, json)) return;
    await this.#change(false, async ({ draft }) => draft.put(key, json));
  }

  recheck(wait: OpenWait & Pick<StoredStep, "openAt">): Promise<StoredStep | undefined> {
    const store = this.#store;
    const { kind, name, since, until, openAt } = wait;
    const key = store.keys.step(this.#job.id, `${kind}/${name}`);
    return this.#persist(async () => {
      const isDue = until <= store.now();
      if (!isDue && openAt === undefined) {
        const [stored] = await store.values([key]);
        return stored && parse<StoredStep>(stored);
      }
      return await this.#change(true, async (change) => {
        const stored = await change.value<StoredStep>(key);
        if (stored?.at !== undefined) return stored;
        const step = isDue
          ? { since, at: until, until }
          : { since, ...stored, until, openAt: openAt! };
        change.draft.put(key, JSON.stringify(step));
        return step;
      });
    });
  }

  async addChildren({ jobs, ...step }: NewChildren): Promise<void> {
    const parts = batchesOf(jobs, ({ job }) => [job]);
    for (let part = parts.shift(); part !== undefined; part = parts.shift()) {
      const some = { ...step, jobs: part };
      try {
        const what = `the children of step ${JSON.stringify(step.step)}`;
        await this.#persist(() => this.#addSome(some), what);
      } catch (error) {
        // The store may be configured for smaller transactions.
        if (!isEngineError(error, "INVALID_REQUEST") || part.length === 1) throw error;
        parts.unshift(part.slice(0, part.length >> 1), part.slice(part.length >> 1));
      }
    }
  }

  recheckChildren(step: string): Promise<Children | undefined> {
    const store = this.#store;
    return this.#persist(async () => {
      const prefix = store.keys.children(this.#job.record.brood!, step);
      if ((await store.read({ prefix }, { countOnly: true })).count > 0) return undefined;
      return (await readChildren(store, this.#job, step)).get(step);
    });
  }

  get #job(): ClaimedJob {
    return this.#attempt.claim.job;
  }

  async #addSome({ step, queue, count, jobs }: NewChildren): Promise<void> {
    const store = this.#store;
    const { keys } = store;
    const resultBytesMax = Math.min(RESULT_BYTES_MAX, Math.floor(childResultsBytesMax / count));
    this.#addsChildren = true;
    await this.#change(false, async (change, job, tx) => {
      const { id, record } = job;
      const brood = record.brood ?? change.order();
      if (record.brood === undefined) await change.extend(job, { brood });
      const [open, results] = [keys.children(brood, step), keys.results(id, step)];
      const first = sortable(jobs[0]!.index);
      const [child, ended] = await Promise.all([
        change.value(open + first),
        change.value<ChildResult>(results + first),
      ]);
      // An earlier try may have committed without a response.
      if (child !== undefined || ended?.brood === brood) return;
      const linked = jobs.map(({ index, job: one }) => {
        const parent = { queue: store.name, id, brood, step, index, resultBytesMax };
        return { ...one, record: changed(one.record, { version: EXTENDED, parent }) };
      });
      const added = await addJobs(store.changesIn(tx).of(store.sibling(queue)), linked);
      for (const [at, { index }] of jobs.entries()) {
        const entry: OpenChild = { queue, id: added[at]!.id };
        change.draft.put(open + sortable(index), JSON.stringify(entry));
        if (step === record.failedStep) change.draft.delete(results + sortable(index));
      }
      const key = keys.step(id, `children/${step}`);
      const since = (await change.value<StoredStep>(key))?.since ?? store.now();
      change.draft.put(key, JSON.stringify({ since, count, queue }));
    });
  }

  /** Puts a key of the job in one round trip. Resolves to false if that takes `#change`. */
  async #putAtOnce(key: string, value: string): Promise<boolean> {
    if (this.#job.record.version === EXTENDED)
      return (await this.#putByExchange(key, value)) || (await this.#put(key, value));
    if (this.#extending !== undefined)
      return await this.#extending.then(() => this.#put(key, value));
    const first = this.#put(key, value);
    this.#extending = Promise.allSettled([first]);
    return await first;
  }

  /** Costs half as much as a transaction, but fails once a signal or `cancel` has rewritten the claim. */
  async #putByExchange(key: string, value: string): Promise<boolean> {
    const { keys, session } = this.#store;
    const { support, claim } = this.#attempt;
    if (!support.isAvailable) return false;
    const {
      id,
      claim: { token },
    } = claim.job;
    const writes = [{ key: keys.relative(key), value, ttlMs: 0 }];
    const conditions = [unchanged(RELATIVE_KEYS.active(id), token)];
    const changes = [{ conditions, writes, hasRevision: false }];
    const command = {
      kind: "exchange",
      waitMs: 0,
      prefix: keys.prefix,
      conditions: [],
      changes,
      trims: [],
      take: undefined,
    } as const;
    const options = { signal: claim.membership.lease.lostCheaply };
    try {
      const { detail } = await session.use((one) => exchange(one, command, options));
      return detail.applied[0] === true;
    } catch (error) {
      if (support.refused(error)) return false;
      throw error;
    }
  }

  async #put(key: string, value: string): Promise<boolean> {
    const { keys, session } = this.#store;
    const { id, record, claim } = this.#job;
    const conditions: TxnCondition[] = [{ key: keys.active(id), createRevision: claim.token }];
    const steps: TxnStep[] = [{ kind: "put", key, value }];
    const extended =
      record.version === EXTENDED ? undefined : changed(record, { version: EXTENDED });
    if (extended !== undefined) {
      conditions.push({ key: keys.job(id), modRevision: { less: claim.token } });
      steps.push({ kind: "put", key: keys.job(id), value: JSON.stringify(extended) });
    }
    const options = { signal: this.#attempt.claim.membership.lease.lost };
    try {
      const parts = txnParts(conditions, steps);
      const { succeeded } = await session.use((one) => one.txn().of(parts).commit(options));
      if (succeeded && extended !== undefined && this.#job.record === record)
        this.#attempt.claim.job = { id, record: extended, claim };
      return succeeded;
    } catch (error) {
      if (isFull(error)) return false;
      throw error;
    }
  }

  /** Commits a change with the job as `EXTENDED`. `isLean` lets it use the reserve of a full store. */
  async #change<T>(
    isLean: boolean,
    work: (change: QueueChange, job: ClaimedJob, tx: Transaction) => Promise<T>,
  ): Promise<T> {
    const { id, claim } = this.#job;
    const run = async (change: QueueChange, tx: Transaction) => {
      const job = await change.load(id);
      if (job?.claim?.token !== claim.token || job.claim.entry.isCanceled) throw overError(id);
      change.mayEvict = true;
      const record = await change.extend(job);
      const result = await work(change, { id, record, claim: job.claim }, tx);
      return { result, record: (await change.load(id))!.record };
    };
    const { lost } = this.#attempt.claim.membership.lease;
    const store = this.#store;
    const { result, record } = await (isLean ? store.move(run, lost) : store.change(run, lost));
    // Changes may overlap, and a brood is never taken back.
    if (this.#job.record.brood === undefined) this.#attempt.claim.job = { id, record, claim };
    return result;
  }

  /** `what` names the values that the store may refuse. */
  async #persist<T>(
    work: (progress: { isInWrites: boolean }) => Promise<T>,
    what = "a wait",
  ): Promise<T> {
    const attempt = this.#attempt;
    const { lost } = attempt.claim.membership.lease;
    const backoff = retryBackoff(this.#store.clock);
    for (let failedWrites = 0; !attempt.isOver && !lost.aborted; ) {
      const progress = { isInWrites: false };
      try {
        return await work(progress);
      } catch (error) {
        if (lost.aborted) break;
        const hasTriedEnough = progress.isInWrites && ++failedWrites > WRITE_RETRIES_MAX;
        // Reading many results may take longer than the history lasts.
        const isPassing = isWorthRetrying(error, progress) || isEngineError(error, "COMPACTED");
        if (hasTriedEnough || !isPassing) throw refusalOf(error, what);
        if (isFull(error)) attempt.onFull(error);
        await sleep(this.#store.clock, backoff.nextMs(), { signal: lost }).catch(() => undefined);
        attempt.onFull(undefined);
      }
    }
    throw overError(this.#job.id);
  }
}

function overError(id: string): EngineError {
  const message = `the attempt at job ${JSON.stringify(id)} is over, so its steps are refused`;
  return new EngineError("LOCK_LOST", message);
}

/** An invalid write, such as too large a result, would be refused again. */
function refusalOf(cause: unknown, what: string): unknown {
  if (!isEngineError(cause, "INVALID_REQUEST")) return cause;
  const message = `${what} cannot be stored: ${cause.message}`;
  return asPermanent(new EngineError("INVALID_REQUEST", message, { cause }));
}
