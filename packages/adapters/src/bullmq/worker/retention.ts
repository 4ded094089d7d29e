import type { Timer } from "@d-engine/core";
import type { KeepJobs } from "bullmq";
import { changeEach } from "../bulk.js";
import { expire } from "../jobs/remove.js";
import { numberOf } from "../numbers.js";
import { type QueueKeys, sortKey } from "../queue-keys.js";
import type { Batcher } from "../store/batcher.js";
import { entriesOf } from "../store/cache.js";
import { readCounts, readEntries } from "../store/reads.js";
import { PileUp } from "./pile-up.js";

/** Which finished jobs to keep: the newest `count`, for `age` seconds. */
export interface Keep {
  readonly count?: number | undefined;
  readonly age?: number | undefined;
  /** The number of jobs that one finished job may remove for their age. */
  readonly limit?: number | undefined;
}

/** Reads `removeOnComplete` or `removeOnFail`. */
export function keepOf(option: boolean | number | KeepJobs | undefined): Keep {
  if (typeof option === "boolean" || !option)
    return option === true || option === 0 ? { count: 0 } : {};
  if (typeof option !== "object") return { count: numberOf(option) };
  const { count, age, limit } = option as Keep;
  return { count: numberOf(count), age: numberOf(age), limit: numberOf(limit) };
}

interface Due {
  readonly state: "completed" | "failed";
  readonly keep: Keep;
  now: number;
  finished: number;
}

const periodMs = 1_000;
/** Jobs beyond this number in a period do not wait for their trim, and share one. */
const promptJobsMax = 64;
const removedByAgeMax = 1_000;
const removedByCountMax = 100_000;

/**
 * Removes the old finished jobs that no exchange has. All workers want to remove the same ones, so doing
 * that in the transaction that finishes a job would make these transactions conflict.
 */
export class Retention {
  readonly #store: Batcher;
  readonly #queue: QueueKeys;
  readonly #onError: (error: unknown) => void;
  readonly #pileUps: Record<Due["state"], PileUp>;
  readonly #due = new Map<string, Due>();
  #period = { endMs: 0, jobs: 0 };
  #timer: Timer | undefined;
  #trimming: Promise<void> = Promise.resolve();

  constructor(store: Batcher, queue: QueueKeys, onError: (error: unknown) => void) {
    this.#store = store;
    this.#queue = queue;
    this.#onError = onError;
    this.#pileUps = {
      completed: new PileUp(store, queue, "completed"),
      failed: new PileUp(store, queue, "failed"),
    };
  }

  /**
   * Applies `keep` after a job with `chars` of data and result has finished. A worker that has its next
   * job does not wait for that. Never rejects.
   */
  apply(
    state: Due["state"],
    keep: Keep,
    { now, chars, hasNext }: { now: number; chars: number; hasNext: boolean },
  ): Promise<void> | undefined {
    if (keep.age === undefined && !(Number(keep.count) > 0)) {
      // The next count makes up for one that fails.
      this.#pileUps[state].add(chars).catch(() => undefined);
      return undefined;
    }
    const name = `${state} ${keep.count} ${keep.age} ${keep.limit}`;
    const finished = (this.#due.get(name)?.finished ?? 0) + 1;
    this.#due.set(name, { state, keep, now, finished });
    const { clock } = this.#store;
    const nowMs = clock.nowMs();
    if (nowMs >= this.#period.endMs) this.#period = { endMs: nowMs + periodMs, jobs: 0 };
    if (!hasNext && ++this.#period.jobs <= promptJobsMax) return this.flush();
    this.#timer ??= clock.setTimer(this.#period.endMs - nowMs, () => void this.flush());
    return undefined;
  }

  /** Resolves when all trims that are due have ended. Never rejects. */
  flush(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#trimming = this.#trimming.then(async () => {
      const due = [...this.#due.values()];
      this.#due.clear();
      for (const one of due) await this.#trim(one).catch(this.#onError);
    });
    return this.#trimming;
  }

  /** Leaves the trims that are due to the next job that finishes. */
  cancel(): void {
    this.#timer?.cancel();
    this.#due.clear();
  }

  async #trim({ state, keep, now, finished }: Due): Promise<void> {
    const store = this.#store;
    const queue = this.#queue;
    const prefix = queue.index[state];
    if (keep.age !== undefined) {
      const end = prefix + sortKey(now - keep.age * 1_000 + 1, "age");
      const limit = Math.max(1, Math.ceil(keep.limit ?? removedByAgeMax)) * finished;
      const old = await readEntries(store, { start: prefix, end }, { limit, order: "descending" });
      await changeEach(store, queue, old, expire);
    }
    const { count = 0 } = keep;
    if (count <= 0) return;
    const [total = 0] = await readCounts(store, [{ prefix }]);
    if (total <= count) return;
    // The count may be out of date. This read reports the one that goes with its keys.
    const limit = Math.min(removedByCountMax, Math.ceil(total - count));
    const oldest = await store.client.range({ prefix }, { limit, consistency: "linearizable" });
    const excess = entriesOf(oldest).slice(0, Math.max(0, oldest.count - count));
    await changeEach(store, queue, excess, expire);
  }
}
