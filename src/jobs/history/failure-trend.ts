/*
 * Decides whether the attempts of a queue mostly fail. A ratio over the last minutes would forget an outage
 * as soon as the backoffs are longer than its window. So workers store a verdict, which only further
 * attempts can change.
 */
import type { QueueStatus } from "../api/inspection-types.ts";

/** A queue starts to fail above the first share of failed attempts, and recovers below the second. */
const share = { failing: 1 / 2, recovered: 1 / 4 };
/** Fewer jobs or failed attempts than these are bad luck. */
const evidenceMin = { jobs: 3, failures: 5 };
/** All earlier attempts weigh at most this many new ones, so a busy past cannot hide an outage. */
const pastWeightMax = 20;
const halfLifeMs = 15_000;
const failingJobsMax = 8;
/** More successes than this in one flush decide by their share. */
const succeededJobsMax = 200;
/** Without a job to retry, a queue is failing for this long after its last failure. */
const lingerMs = 300_000;
/** After this long without a failure, one success is a recovery. It is twice the default backoff's limit. */
const staleMs = 7_200_000;

export interface FailureTrend {
  /** The weights of the recent attempts. */
  readonly good: number;
  readonly bad: number;
  /** When the trend last changed, and when a failure last did so. */
  readonly at: number;
  readonly failedAt: number;
  /** The number of failed attempts since the queue was last well. */
  readonly failures: number;
  /** Since when the queue is failing, or 0. */
  readonly since: number;
  /** Hashes of the last jobs that have failed an attempt, and have not succeeded since. */
  readonly jobs: readonly number[];
}

export function decodeTrend(row: readonly number[]): FailureTrend {
  const [good = 0, bad = 0, at = 0, failedAt = 0, failures = 0, since = 0, ...jobs] = row;
  return { good, bad, at, failedAt, failures, since, jobs };
}

export function encodeTrend(trend: FailureTrend): number[] {
  const { good, bad, at, failedAt, failures, since, jobs } = trend;
  const weights = [good, bad].map((weight) => Math.round(weight * 10) / 10);
  return [...weights, at, ...(failures === 0 ? [] : [failedAt, failures, since, ...jobs])];
}

/** The attempts of one worker since its last flush. */
export class RecentAttempts {
  #good = 0;
  #bad = 0;
  readonly #failing = new Set<string>();
  readonly #succeeded: string[] = [];

  succeeded(id: string, count = 1): void {
    this.#good += count;
    this.#failing.delete(id);
    if (this.#succeeded.length < succeededJobsMax) this.#succeeded.push(id);
  }

  failed(id: string, count = 1): void {
    this.#bad += count;
    this.#failing.delete(id);
    this.#failing.add(id);
    if (this.#failing.size > failingJobsMax)
      this.#failing.delete(this.#failing.values().next().value!);
  }

  add(later: RecentAttempts): void {
    for (const id of later.#succeeded) this.succeeded(id, 0);
    for (const id of later.#failing) this.failed(id, 0);
    this.#good += later.#good;
    this.#bad += later.#bad;
  }

  /** Returns the trend after these attempts. */
  appliedTo(before: FailureTrend, now: number): FailureTrend {
    if (this.#good + this.#bad === 0) return before;
    const at = Math.floor(now);
    const kept = keptShare(before, at);
    const [good, bad] = [before.good * kept + this.#good, before.bad * kept + this.#bad];
    const failedAt = this.#bad > 0 ? at : before.failedAt;
    const well = decodeTrend([good, bad, at]);
    if (this.#good > 0 && bad < (good + bad) * share.recovered) return well;
    const failing = [...this.#failing].map(hashOf);
    const superseded = new Set([...this.#succeeded.map(hashOf), ...failing]);
    const earlier = before.jobs.filter((job) => !superseded.has(job));
    const jobs = [...earlier, ...failing].slice(-failingJobsMax);
    if (before.since > 0 && (jobs.length <= 1 || at - failedAt > staleMs))
      return { ...well, bad: 0 };
    const failures = before.failures + this.#bad;
    const hasEvidence = jobs.length >= evidenceMin.jobs && failures >= evidenceMin.failures;
    const starts = hasEvidence && bad > (good + bad) * share.failing;
    return { good, bad, at, failedAt, failures, since: before.since || (starts ? at : 0), jobs };
  }
}

/** The past of a failing queue does not fade, or one success between two backoffs would outweigh it. */
function keptShare({ good, bad, at, since }: FailureTrend, now: number): number {
  const faded = since > 0 ? 1 : 0.5 ** (Math.max(0, now - at) / halfLifeMs);
  return faded * Math.min(1, pastWeightMax / (good + bad));
}

/** Whether the stored verdict still applies. The failing jobs may have ended or been removed since. */
export function isFailing(
  { since, at, failedAt }: FailureTrend,
  queue: Pick<QueueStatus, "counts" | "backingOff" | "isBackingOffPartial">,
  now: number,
): boolean {
  const { counts, backingOff = 0, isBackingOffPartial = false } = queue;
  const mayBeRetrying =
    at === failedAt && (isBackingOffPartial || counts.waiting + counts.active > 0);
  return since > 0 && (now - failedAt < lingerMs || backingOff > 0 || mayBeRetrying);
}

/** An id can have hundreds of bytes, and the trend is rewritten every few seconds. */
function hashOf(id: string): number {
  let hash = 0;
  for (let at = 0; at < id.length; at++) hash = (hash * 131 + id.charCodeAt(at)) % 999_983;
  return hash;
}
