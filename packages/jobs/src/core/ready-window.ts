/** A ready job, as listed in the index. */
export interface Candidate {
  /** The index key. Candidates are in key order. */
  readonly key: string;
  readonly priority: number;
}

/** A worker's position among the workers of its queue. */
export interface Ranked {
  readonly rank: number;
  readonly workers: number;
}

/** How long the preferred worker has to claim a job before the others may take it. */
export const HEAD_START_MS = 20;
/** After this long, any worker may take a job, not only its second choice. */
const openToAllMs = 4 * HEAD_START_MS;
const windowMax = 2_048;

interface Listed<Entry> {
  readonly entry: Entry;
  readonly hash: number;
  readonly seenMs: number;
}

/**
 * The first ready jobs of a queue, and the choice among them. If every worker claimed the first
 * job, most claims would fail. So each job has a preferred worker, chosen by a hash of its key, and
 * the others take it only if they have nothing of their own at that priority.
 */
export class ReadyWindow<Entry extends Candidate> {
  /** The revision at which the window was read. */
  revision = 0;
  /** Whether more jobs were ready than the window holds. */
  hasMore = false;
  #listed: Listed<Entry>[] = [];
  /** When the window was read, unless a claim has been made since. */
  #readMs = Number.NEGATIVE_INFINITY;

  /** The number of keys that a worker with `slots` slots should read. */
  static sizeFor(slots: number, { workers }: Ranked): number {
    return Math.min(windowMax, Math.max(16, 2 * slots) * workers);
  }

  get size(): number {
    return this.#listed.length;
  }

  /** Replaces the contents with a newer read. */
  fill(entries: readonly Entry[], read: { revision: number; more: boolean }, nowMs: number): void {
    const known = new Map(this.#listed.map((one) => [one.entry.key, one]));
    this.#listed = entries.map((entry) => {
      const { hash = hashOf(entry.key), seenMs = nowMs } = known.get(entry.key) ?? {};
      return { entry, hash, seenMs };
    });
    this.revision = read.revision;
    this.hasMore = read.more;
    this.#readMs = nowMs;
  }

  /** The number of jobs at the front priority that this worker is preferred for. */
  ownCount({ rank, workers }: Ranked): number {
    const priority = this.#listed[0]?.entry.priority;
    let count = 0;
    for (const { entry, hash } of this.#listed) {
      if (entry.priority !== priority) break;
      if (hash % workers === rank) count += 1;
    }
    return count;
  }

  /**
   * Removes and returns up to `count` jobs to claim, in key order. `accept` is asked once for each
   * job that would be returned.
   *
   * Jobs of other workers are taken only from a window that was just read, because their claims
   * quickly make it stale. If fewer than `count` jobs are returned and the window is not empty, read
   * it again after `HEAD_START_MS`.
   */
  take(count: number, ranked: Ranked, nowMs: number, accept?: (entry: Entry) => boolean): Entry[] {
    const { rank, workers } = ranked;
    const listed = this.#listed;
    // A head start is over only if a read after it still found the job.
    const readMs = this.#readMs;
    const isFresh = nowMs - readMs < HEAD_START_MS;
    const chosen = new Set<Listed<Entry>>();
    const choose = (from: number, to: number, fits: (one: Listed<Entry>) => boolean): void => {
      for (let at = from; at < to && chosen.size < count; at++) {
        const one = listed[at]!;
        if (fits(one) && !chosen.has(one) && accept?.(one.entry) !== false) chosen.add(one);
      }
    };
    for (let from = 0, to = 0; from < listed.length && chosen.size < count; from = to) {
      while (listed[to]?.entry.priority === listed[from]!.entry.priority) to += 1;
      choose(from, to, ({ hash }) => hash % workers === rank);
      if (workers === 1) continue;
      if (!isFresh) break;
      // Waiting for the preferred worker would let a job of a later priority start first.
      if (to < listed.length) {
        choose(from, to, (one) => standInOf(one.hash, workers) === rank);
        choose(from, to, () => true);
        continue;
      }
      // A second hash spreads the share of a slow worker over the others. They go for all of it
      // only much later, and only when there is nothing else to do.
      choose(from, to, ({ hash, seenMs }) => {
        return readMs - seenMs >= HEAD_START_MS && standInOf(hash, workers) === rank;
      });
      if (chosen.size === 0) choose(from, to, ({ seenMs }) => readMs - seenMs >= openToAllMs);
    }
    if (chosen.size === 0) return [];
    this.#readMs = Number.NEGATIVE_INFINITY;
    this.#listed = listed.filter((one) => !chosen.has(one));
    return listed.filter((one) => chosen.has(one)).map(({ entry }) => entry);
  }

  /** Returns a window with the same contents, to try out choices that may not be committed. */
  copy(): ReadyWindow<Entry> {
    const copy = new ReadyWindow<Entry>();
    copy.revision = this.revision;
    copy.hasMore = this.hasMore;
    copy.#listed = this.#listed;
    copy.#readMs = this.#readMs;
    return copy;
  }

  clear(): void {
    this.#listed = [];
    this.revision = 0;
    this.hasMore = false;
  }
}

/** Returns the rank of a job's second choice of worker. */
function standInOf(hash: number, workers: number): number {
  return ((hash % workers) + 1 + (Math.floor(hash / workers) % (workers - 1))) % workers;
}

/** FNV-1a, with the high bits folded in, since only the remainder is used. */
function hashOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return (hash ^ (hash >>> 15)) >>> 0;
}
