import type { TxnCondition } from "../../client/api/kv/txn-steps.ts";
import { isFull } from "../../client/api/retry.ts";
import { usingReserve, usingReserveUpTo } from "../core/reserve.ts";
import { evict } from "../store/eviction.ts";
import { parseRecord, type WaitingEntry } from "../store/job-record.ts";
import type { QueueChange } from "../store/queue-change.ts";
import type { QueueStore } from "../store/queue-store.ts";
import type { Claimed, Restriction } from "./claim-by-txn.ts";

/** The percentage of the job reserve at which each use of it ends. The rest is for ending attempts. */
const percentMax = {
  withoutEviction: 3,
  newJobs: 6,
  begunJobs: 12,
  steps: 25,
  finishers: 50,
  firstFinisher: 75,
};
const finishersMax = 8;
/** A finisher loses its place if it is ready for this long, but does not run in this worker. */
const absentMsMax = 2_000;
/** A refused claim removes completed jobs of this size. */
const evictedBytes = 256 * 1024;

/**
 * Spends the job reserve of a full store so that jobs with steps finish, which is what frees their space
 * (rule: begun-jobs-first). As the reserve fills, a worker first stops starting jobs, and then continues
 * only a few, its finishers. The store does the counting, so the limits hold across workers and queues.
 */
export class ReservePolicy {
  /** Whether a step has found the store full, and no exchange has been accepted since. */
  isShort = false;
  readonly #store: QueueStore;
  readonly #isRunning: (id: string) => boolean;
  /** The ids in the order of their choice, each with the time since which the job has been absent. */
  readonly #finishers = new Map<string, number | undefined>();
  /** The store does not count writes in flight, so large ones take turns. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(store: QueueStore, isRunning: (id: string) => boolean) {
    this.#store = store;
    this.#isRunning = isRunning;
  }

  /**
   * Repeats a write of job `id` that the full store has refused. `commit` must call `prepare` on its change.
   * Rejects with the store's refusal if the job has to wait.
   */
  write<T>(id: string, commit: (prepare: (change: QueueChange) => void) => Promise<T>): Promise<T> {
    this.isShort = true;
    const upTo = (percent: number): Promise<T> =>
      commit((change) => {
        change.mayEvict = percent === percentMax.withoutEviction;
        change.draft.require(this.#upTo(percent));
      });
    const asFinisher = async (refusal: unknown): Promise<T> => {
      await this.#reviewFinishers();
      if (!this.#choose(id)) throw refusal;
      const [first] = this.#finishers.keys();
      return await upTo(id === first ? percentMax.firstFinisher : percentMax.finishers);
    };
    const written = this.#turn
      .then(() => upTo(percentMax.withoutEviction))
      .catch(ifFull(() => upTo(percentMax.steps)))
      .catch(ifFull(asFinisher));
    this.#turn = Promise.allSettled([written]);
    return written;
  }

  /** Claims the jobs that the reserve has space for. */
  claim(claim: (restriction: Restriction) => Promise<Claimed>): Promise<Claimed> {
    const anyJobs = () => claim({ reserve: this.#upTo(percentMax.newJobs) });
    return anyJobs().catch(
      ifFull(async (refusal) => {
        const hasEvicted = await evict(this.#store, evictedBytes);
        const claimed = await this.#claimBegun(claim);
        const isHeldBack = !hasEvicted && claimed.claims.length + claimed.lost === 0;
        return { ...claimed, refusal: isHeldBack ? refusal : undefined };
      }),
    );
  }

  async #claimBegun(claim: (restriction: Restriction) => Promise<Claimed>): Promise<Claimed> {
    await this.#reviewFinishers();
    const admits = ({ id }: WaitingEntry) => this.#choose(id);
    const begun = await claim({
      reserve: this.#upTo(percentMax.begunJobs),
      isBegunOnly: true,
    }).catch(
      ifFull(() =>
        claim({ reserve: usingReserve(this.#store.keys.prefix), isBegunOnly: true, admits }),
      ),
    );
    if (begun.claims.length + begun.lost + this.#finishers.size > 0) return begun;
    // Other queues or failed jobs may hold the space, so the queue continues one job at a time.
    const single = await claim({ reserve: this.#upTo(percentMax.steps), countMax: 1 }).catch(
      ifFull(async () => begun),
    );
    for (const { job } of single.claims) this.#choose(job.id);
    return single;
  }

  /** Makes the job a finisher if there is a vacancy. Returns whether it is one. */
  #choose(id: string): boolean {
    if (this.#finishers.size >= finishersMax && !this.#finishers.has(id)) return false;
    this.#finishers.set(id, undefined);
    return true;
  }

  /** A finisher keeps its place during a pause, unless it waits for children, which may need the place. */
  async #reviewFinishers(): Promise<void> {
    const store = this.#store;
    const ids = [...this.#finishers.keys()].filter((id) => !this.#isRunning(id));
    if (ids.length === 0) return;
    const stored = await store.values(ids.map((id) => store.keys.job(id)));
    const nowMs = store.clock.nowMs();
    for (const [at, id] of ids.entries()) {
      if (!this.#finishers.has(id)) continue;
      const { state, waits } = stored[at] ? parseRecord(stored[at]) : {};
      const sinceMs = this.#finishers.get(id) ?? nowMs;
      if (state === "waiting" && nowMs - sinceMs < absentMsMax) this.#finishers.set(id, sinceMs);
      else if (state === "delayed" && !waits?.some(({ kind }) => kind === "children"))
        this.#finishers.set(id, undefined);
      else this.#finishers.delete(id);
    }
  }

  #upTo(percent: number): TxnCondition {
    return usingReserveUpTo(this.#store.keys.prefix, percent);
  }
}

/** Returns a handler for `catch` that handles only the refusal of a full store. */
export function ifFull<T>(next: (refusal: unknown) => Promise<T>): (error: unknown) => Promise<T> {
  return (error) => (isFull(error) ? next(error) : Promise.reject(error));
}
