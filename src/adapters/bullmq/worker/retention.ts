import type { KeepJobs } from "bullmq";
import { isEngineError } from "../../../base/errors.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import { changeEach } from "../bulk.ts";
import { expire } from "../jobs/remove.ts";
import type { StoredJob } from "../jobs/stored-job.ts";
import { numberOf } from "../numbers.ts";
import { type QueueKeys, sortKey } from "../queue-keys.ts";
import type { Batcher } from "../store/batcher.ts";
import { endOf, entriesOf } from "../store/cache.ts";
import { readEntries } from "../store/reads.ts";
import { PileUp } from "./pile-up.ts";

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

/** The position of a job's end among all others. */
export interface FinishPoint {
  readonly revision: number;
  /** The index keys of the jobs that this commit has finished, in call order. */
  readonly keys: readonly string[];
  /** How many of them had finished once this job had. */
  readonly count: number;
}

/** Notes that a draft has finished and kept a job. Call the result after the commit. */
export function noteFinish({ draft, queue, record }: StoredJob): () => FinishPoint {
  const index = queue.index[record.index!];
  const keys = draft.local(`finished ${index}`, (): string[] => []);
  const count = keys.push(index + record.position);
  return () => ({ revision: draft.revision, keys, count });
}

interface Finished {
  readonly state: "completed" | "failed";
  readonly keep: Keep;
  readonly now: number;
  readonly point: FinishPoint;
}

/** The trim of the last job with one setting, which covers those of `jobs` jobs. */
interface Due extends Finished {
  readonly jobs: number;
}

const periodMs = 1_000;
/**
 * Jobs beyond this number in a period do not wait for their trim, and share one. If the worker has its
 * next job, the previous period counts too, so a worker that stays busy never waits.
 */
const promptJobsMax = { idle: 64, withNext: 12 };
const removedByAgeMax = 1_000;
const removedByCountMax = 100_000;

/**
 * Removes the old finished jobs that no exchange has. All workers want to remove the same ones, so doing
 * that in the transaction that finishes a job would make these transactions conflict. A trim judges
 * the queue as it was when its job finished (rule: late-trim).
 */
export class Retention {
  readonly #store: Batcher;
  readonly #queue: QueueKeys;
  readonly #onError: (error: unknown) => void;
  readonly #pileUps: Record<Due["state"], PileUp>;
  readonly #due = new Map<string, Due>();
  #period = { endMs: 0, idle: 0, withNext: 0, wasBusy: false };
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

  /** Applies `keep` after a job with `chars` of data and result has finished. Never rejects. */
  apply(
    finished: Finished,
    { chars, hasNext }: { chars: number; hasNext: boolean },
  ): Promise<void> | undefined {
    const { state, keep, point } = finished;
    if (keep.age === undefined && !(Number(keep.count) > 0)) {
      // The next count makes up for one that fails.
      this.#pileUps[state].add(chars).catch(() => undefined);
      return undefined;
    }
    const name = `${state} ${keep.count} ${keep.age} ${keep.limit}`;
    const known = this.#due.get(name);
    const last = known !== undefined && isAfter(known.point, point) ? known : finished;
    this.#due.set(name, { ...last, jobs: (known?.jobs ?? 0) + 1 });
    const { clock } = this.#store;
    const nowMs = clock.nowMs();
    if (this.#admitPrompt(nowMs, hasNext)) return this.flush();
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

  /** Counts a job, and returns whether it waits for its trim. */
  #admitPrompt(nowMs: number, hasNext: boolean): boolean {
    const { endMs, withNext } = this.#period;
    if (nowMs >= endMs) {
      const wasBusy = withNext > promptJobsMax.withNext && nowMs < endMs + periodMs;
      this.#period = { endMs: nowMs + periodMs, idle: 0, withNext: 0, wasBusy };
    }
    if (!hasNext) return ++this.#period.idle <= promptJobsMax.idle;
    return ++this.#period.withNext <= promptJobsMax.withNext && !this.#period.wasBusy;
  }

  async #trim(due: Due): Promise<void> {
    const { state, keep, now, point, jobs } = due;
    const start = this.#queue.index[state];
    // The keys that exist at the revision but do not count: of later jobs, and of those removed here.
    const ignored = new Set(point.keys.slice(point.count));
    const remove = async (end: string, limit: number, order: "ascending" | "descending") => {
      const options = { limit: limit + ignored.size, order, maxModRevision: point.revision };
      const read = await readEntries(this.#store, { start, end }, options);
      const old = read.filter(({ key }) => !ignored.has(key)).slice(0, limit);
      await changeEach(this.#store, this.#queue, old, expire);
      for (const { key } of old) ignored.add(key);
    };
    if (keep.age !== undefined) {
      const limit = Math.max(1, Math.ceil(keep.limit ?? removedByAgeMax)) * jobs;
      await remove(start + sortKey(now - keep.age * 1_000 + 1, "age"), limit, "descending");
    }
    const last = await this.#lastExcess(due, ignored);
    if (last !== undefined) await remove(`${last}\0`, removedByCountMax, "ascending");
  }

  /** Resolves to the key of the newest job that was beyond `keep.count` when the job finished. */
  async #lastExcess(
    { state, keep: { count = 0 }, now, point }: Due,
    ignored: ReadonlySet<string>,
  ): Promise<string | undefined> {
    if (!(count > 0)) return undefined;
    const { client } = this.#store;
    const start = this.#queue.index[state];
    const find = async (end: string, kept: number, at: { revision?: number }) => {
      const options = { ...at, keysOnly: true, consistency: "linearizable" } as const;
      const all = await client.range({ start, end }, { ...options, countOnly: true });
      if (all.count <= kept) return undefined;
      const limit = Math.min(removedByCountMax, all.count - kept) + ignored.size;
      const oldest = await client.range({ start, end }, { ...options, limit });
      const counted = entriesOf(oldest).filter(({ key }) => !ignored.has(key));
      // Without a revision, the first count may be out of date.
      return counted.slice(0, Math.max(0, oldest.count - kept)).at(-1)?.key;
    };
    try {
      return await find(endOf(start), Math.ceil(count) + ignored.size, {
        revision: point.revision,
      });
    } catch (error) {
      if (!isEngineError(error, "COMPACTED")) throw error;
      // Only the times are left. Other jobs of the same millisecond may have finished later.
      return await find(start + sortKey(now, "timestamp"), Math.ceil(count) - 1, {});
    }
  }
}

function isAfter(one: FinishPoint, other: FinishPoint): boolean {
  return (one.revision - other.revision || one.count - other.count) > 0;
}
