import { EngineError, isEngineError } from "../../base/errors.ts";
import type { JobState } from "../api/job-types.ts";
import { type Entry, parse, type StoredJob } from "./job-record.ts";
import { cancelOrphans } from "./orphans.ts";
import type { QueueChange } from "./queue-change.ts";
import type { QueueStore } from "./queue-store.ts";
import { type IndexEntry, readIndex } from "./read-index.ts";

/** Changes one job, and returns whether there was anything to do. */
export type Repair = (change: QueueChange, job: StoredJob) => Promise<boolean> | boolean;

/** The most jobs, and the most data, that one transaction changes. */
const batch = { jobsMax: 200, bytesMax: 1_048_576 };

/** Changes many jobs of a queue, in several transactions. */
export class Bulk {
  /** How many jobs have been changed so far. */
  changed = 0;
  readonly #store: QueueStore;
  /** If set, the jobs of other groups are left alone. */
  readonly #group: string | undefined;
  #limit = batch.jobsMax;
  #hasHadEffect = false;

  private constructor(store: QueueStore, group: string | undefined) {
    this.#store = store;
    this.#group = group;
  }

  /**
   * Resolves to the number of jobs that `work` has changed.
   *
   * @throws EngineError `KEY_NOT_FOUND` if the queue does not exist; `OUTCOME_UNKNOWN` if it fails halfway
   */
  static async run(
    store: QueueStore,
    call: string,
    work: (bulk: Bulk) => Promise<void>,
    group?: string,
  ): Promise<number> {
    const { count } = await store.read({ prefix: store.keys.prefix }, { countOnly: true });
    if (count === 0) {
      const message = `${call}: there is no queue ${JSON.stringify(store.name)}; check its name`;
      throw new EngineError("KEY_NOT_FOUND", message);
    }
    const bulk = new Bulk(store, group);
    try {
      await work(bulk);
      return bulk.changed;
    } catch (cause) {
      if (!bulk.#hasHadEffect || !isEngineError(cause)) throw cause;
      const message = `${call} stopped after ${bulk.changed} jobs: ${cause.message}. Call it again for the rest`;
      throw new EngineError("OUTCOME_UNKNOWN", message, { cause });
    }
  }

  /** Cancels the children of the jobs that were removed. */
  cancelOrphans(): Promise<void> {
    return cancelOrphans(this.#store);
  }

  /** Commits a change that is not about one job. */
  async commit(work: (change: QueueChange) => Promise<void> | void): Promise<void> {
    await this.#store.move(async (change) => await work(change));
    this.#hasHadEffect = true;
  }

  /**
   * Applies `repair` to the jobs that are in `state` now, unless they leave it meanwhile. A job whose
   * index key fails `mayApply` is not even read.
   */
  async each(
    state: JobState,
    order: "ascending" | "descending",
    repair: Repair,
    mayApply: (key: string) => boolean = () => true,
  ): Promise<void> {
    const store = this.#store;
    const { keys } = store;
    const newest = await readIndex(store, keys, state, { limit: 1, order: "descending" });
    if (newest.entries[0] === undefined) return;
    const span = { start: keys.index(state).start, end: `${newest.entries[0].position}\u0000` };
    for (;;) {
      const { entries } = await readIndex(store, keys, state, {
        ...span,
        order,
        limit: this.#limit,
      });
      if (entries.length === 0) return;
      const part = entries.slice(
        0,
        countWithin(
          entries.map(({ value }) => parse<Entry>(value)),
          batch.bytesMax,
        ),
      );
      // A job that has come back since, as after another failure, has had its turn.
      const old = part.filter(
        ({ key, modRevision }) => modRevision <= newest.revision && mayApply(key),
      );
      if (old.length > 0 && !(await this.#apply(old, state, repair))) continue;
      if (order === "ascending") span.start = `${part.at(-1)!.position}\u0000`;
      else span.end = part.at(-1)!.position;
    }
  }

  /** Returns false if the entries must be tried again in smaller parts. */
  async #apply(entries: readonly IndexEntry[], state: JobState, repair: Repair): Promise<boolean> {
    const store = this.#store;
    const work = async (change: QueueChange): Promise<number> => {
      const ids = entries.map((entry) => store.idOf(entry));
      await Promise.all(ids.map((id) => change.load(id)));
      let changed = 0;
      for (const id of ids) {
        const job = await change.load(id);
        if (job === undefined || (job.claim ? "active" : job.record.state) !== state) continue;
        if (this.#group !== undefined && job.record.group !== this.#group) continue;
        if (await repair(change, job)) changed += 1;
      }
      return changed;
    };
    try {
      const changed = await store.move(work);
      this.changed += changed;
      this.#hasHadEffect ||= changed > 0;
      return true;
    } catch (error) {
      // The store may be configured for smaller transactions, or workers keep changing some of the jobs.
      const isTooMany =
        isEngineError(error, "INVALID_REQUEST") || isEngineError(error, "WAIT_TIMEOUT");
      if (!isTooMany || entries.length === 1) throw error;
      this.#limit = Math.ceil(entries.length / 4);
      return false;
    }
  }
}

/** Returns how many of the first jobs fit in `bytesMax`, which is at least one if there are any. */
export function countWithin(entries: readonly Entry[], bytesMax: number): number {
  let bytes = 0;
  for (const [at, entry] of entries.entries()) {
    bytes += entry.bytes;
    if (bytes > bytesMax) return Math.max(1, at);
  }
  return entries.length;
}
