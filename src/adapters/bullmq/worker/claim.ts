import type { WorkerOptions } from "bullmq";
import { invariant } from "../../../base/invariant.ts";
import type { Membership } from "../../../jobs/core/presence.ts";
import { numberAt } from "../../../jobs/core/sortable.ts";
import type { JobRecord } from "../jobs/job-record.ts";
import { readySince } from "../jobs/ready-position.ts";
import { StoredJob } from "../jobs/stored-job.ts";
import { NO_TOKEN, promote } from "../jobs/transitions.ts";
import { type QueueKeys, sortKey } from "../queue-keys.ts";
import { hasLimits, isMaxed, metaOf, rateDelayOf, rateWindowOf } from "../queue-meta.ts";
import type { Draft, Fetched } from "../store/draft.ts";
import { type Demand, pickJob } from "./job-picker.ts";
import type { LockTerms } from "./lock-terms.ts";

/** The outcome of asking for the next job. */
export type Claim =
  | {
      readonly kind: "job";
      readonly id: string;
      /** `undefined` if the response lacked it. */
      readonly record: JobRecord | undefined;
      readonly data: Fetched;
      /** When the job became ready, unless 0.3.0 has made it so. */
      readonly since: number | undefined;
    }
  /** The rate limit allows no job for `forMs`. */
  | { readonly kind: "limited"; readonly forMs: number }
  /**
   * No job is ready, or the queue is blocked by a pause or its global concurrency. `dueAt` is when
   * the next delayed job becomes ready.
   */
  | { readonly kind: "idle"; readonly isBlocked: boolean; readonly dueAt: number | undefined }
  /** Jobs may be ready, but this request has not got one. */
  | { readonly kind: "later" };

export const LATER: Claim = { kind: "later" };

/** The worker that makes a claim, and the time of the claim. */
export interface Claimant {
  readonly queue: QueueKeys;
  readonly demand: Demand;
  /** Whether to leave the job to an exchange if one can claim it, because other workers want it too. */
  readonly defers: boolean;
  readonly options: Partial<WorkerOptions>;
  readonly terms: LockTerms;
  readonly membership: Membership | undefined;
  readonly token: string;
  readonly now: number;
}

const promotedMax = 256;

export function claim(draft: Draft, claimant: Claimant): Claim {
  const { queue, options, terms, membership, token, now } = claimant;
  const meta = metaOf(draft, queue);
  promoteDue(draft, queue, now);
  const max = Number(meta.max ?? options.limiter?.max);
  const isLimited = !Number.isNaN(max);
  const forMs = isLimited ? rateDelayOf(draft, queue, max) : 0;
  if (forMs > 0) return { kind: "limited", forMs };
  if (meta.paused !== undefined || isMaxed(draft, queue)) return idle(draft, queue, true);
  // Nothing would recover a job that was claimed after its worker's key had disappeared.
  if (membership !== undefined && !draft.has(membership.key)) return LATER;
  if (claimant.defers && !hasLimits(meta)) return LATER;
  const job = pickJob(draft, queue, claimant.demand);
  if (job === "later") return LATER;
  if (job === "none") return idle(draft, queue, false);
  const wallMs = draft.attempt.clock.wallMs();
  if (isLimited && job.record.deferredFailure === undefined) {
    const duration = Math.abs(Number(meta.duration ?? options.limiter?.duration ?? 0));
    const { count, until } = rateWindowOf(draft, queue) ?? { count: 0, until: wallMs + duration };
    draft.put(queue.limiter, { count: count + 1, until });
  }
  const isReady = job.record.index === "ready" || draft.missing.size > 0;
  invariant(isReady, `job ${job.jobKey} is claimed, but is not ready`);
  const graceMs = (membership && terms.graceMs) || undefined;
  const until = wallMs + terms.lockMs + (graceMs ?? 0);
  const since = readySince(job.record.position ?? "");
  job.moveTo("active", draft.newOrder(), {
    lock: token === NO_TOKEN ? undefined : { token, until, graceMs, worker: membership?.id },
    processedOn: now,
    attemptsStarted: (job.record.attemptsStarted ?? 0) + 1,
    ...(options.name && { processedBy: options.name }),
  });
  job.emit("active", { prev: "waiting" });
  const { id, record } = job;
  return { kind: "job", id, record, since, data: draft.readAtCommit(queue.of("data", id)) };
}

/** Makes the delayed jobs ready that are due at `now`, up to a limit per batch. */
export function promoteDue(draft: Draft, queue: QueueKeys, now: number): void {
  const { delayed } = queue.index;
  const end = delayed + sortKey(now + 1, "time");
  let head = draft.head(delayed, 1);
  if ((head.entries[0]?.key ?? end) < end) head = draft.head(delayed, promotedMax);
  draft.requireNoNewKeys(head, end);
  for (const { key, text } of draft.current(head)) {
    if (key >= end) break;
    const job = new StoredJob(draft, queue, text);
    if (job.isAt(key)) promote(job);
    else {
      draft.refresh({ kind: "key", key: job.key });
      draft.refresh(head.read);
    }
  }
  if (draft.sets.has(delayed)) draft.prefetch({ kind: "head", key: delayed, limit: 1 });
}

function idle(draft: Draft, queue: QueueKeys, isBlocked: boolean): Claim {
  const { delayed } = queue.index;
  const head = draft.head(delayed, 1);
  // If the draft has promoted the whole head, the last time in it is a lower bound.
  const first = draft.current(head)[0] ?? (head.more ? head.entries.at(-1) : undefined);
  draft.requireNoNewKeys(head, first?.key);
  return { kind: "idle", isBlocked, dueAt: first && numberAt(first.key, delayed.length) };
}
