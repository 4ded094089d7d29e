import type { DeduplicationOptions } from "bullmq";
import { numberOf } from "../numbers.ts";
import type { QueueKeys } from "../queue-keys.ts";
import type { Draft } from "../store/draft.ts";
import type { NewJob } from "./job-record.ts";
import { StoredJob } from "./stored-job.ts";

/** The job that holds a deduplication id, until it finishes or until a Unix time. */
interface Holder {
  readonly jobId: string;
  readonly until?: number | undefined;
}

/** A job that is about to be added. */
export interface Addition {
  readonly id: string;
  readonly fields: NewJob;
  readonly data: string;
  readonly lifo: boolean;
}

/** `reschedule` is missing from the types of BullMQ 6.2. */
type Options = DeduplicationOptions & { readonly reschedule?: boolean };

export function holderOf(draft: Draft, queue: QueueKeys, id: string): Holder | undefined {
  const holder = draft.get<Holder>(queue.of("dedup", id));
  const hasExpired = holder?.until !== undefined && holder.until <= draft.attempt.clock.wallMs();
  return hasExpired ? undefined : holder;
}

function hold({ draft, queue, id: jobId }: StoredJob, id: string, until?: number): void {
  // The key's own time to live only frees the memory.
  const ttlMs = until && Math.max(1, Math.ceil(until - draft.attempt.clock.wallMs()));
  draft.put(queue.of("dedup", id), { jobId, until } satisfies Holder, ttlMs);
}

/** Returns the id of the job that makes `addition` unnecessary, or lets `job` hold the id. */
export function deduplicate(
  job: StoredJob,
  addition: Addition,
  options: Options,
): string | undefined {
  const { draft, queue } = job;
  const { id, extend, replace, keepLastIfActive, reschedule } = options;
  const ttl = numberOf(options.ttl ?? 0);
  const until = ttl > 0 && !keepLastIfActive ? draft.attempt.clock.wallMs() + ttl : undefined;
  const holder = holderOf(draft, queue, id);
  const other = holder && new StoredJob(draft, queue, holder.jobId);
  if (other === undefined || (holder?.until === undefined && !other.exists)) {
    if (other !== undefined) draft.delete(queue.of("dedup-next", id));
    hold(job, id, until);
    return undefined;
  }
  const { index } = other.record;
  if (replace && index === "delayed") {
    other.erase();
    other.emit("removed", { prev: "delayed" });
    job.emit("deduplicated", { deduplicationId: id, deduplicatedJobId: other.id });
    draft.delete(queue.of("dedup-next", id));
    hold(job, id, until !== undefined && !extend ? holder?.until : until);
    return undefined;
  }
  if (keepLastIfActive && index === "active") {
    draft.put(queue.of("dedup-next", id), addition);
    hold(other, id);
  } else if (replace) return other.id;
  else if (extend && ttl > 0) hold(other, id, until);
  other.emit("deduplicated", { deduplicationId: id, deduplicatedJobId: job.id });
  const { timestamp, delay } = addition.fields;
  if (reschedule && index === "delayed") other.delay(timestamp, delay);
  return other.id;
}

/** Frees the id of a finished job. Returns the job that was kept to follow it, as the new holder. */
export function releaseOnFinish(job: StoredJob): Addition | undefined {
  const { draft, queue } = job;
  const id = job.record.deduplicationId;
  if (id === undefined) return undefined;
  const holder = holderOf(draft, queue, id);
  if (holder?.jobId === job.id && holder.until === undefined) draft.delete(queue.of("dedup", id));
  const next = draft.get<Addition>(queue.of("dedup-next", id));
  if (next === undefined) return undefined;
  draft.delete(queue.of("dedup-next", id));
  hold(new StoredJob(draft, queue, next.id), id);
  return next;
}

export function releaseOnRemoval({ draft, queue, id: jobId, record }: StoredJob): void {
  const id = record.deduplicationId;
  if (id !== undefined && release(draft, queue, id, jobId))
    draft.delete(queue.of("dedup-next", id));
}

/** Frees an id; with `jobId`, only if that job holds it. Returns whether it did. */
export function release(draft: Draft, queue: QueueKeys, id: string, jobId?: string): boolean {
  const holder = holderOf(draft, queue, id);
  if (holder === undefined || (jobId !== undefined && holder.jobId !== jobId)) return false;
  draft.delete(queue.of("dedup", id));
  return true;
}
