import { StoredJob } from "../jobs/stored-job.ts";
import type { QueueKeys } from "../queue-keys.ts";
import type { Entry, Fact } from "../store/cache.ts";
import type { Draft } from "../store/draft.ts";

/** A worker's demand for jobs. */
export interface Demand {
  /** The number of claims that are waiting to be committed. */
  readonly claims: number;
  /** The revision of the last wake-up. Jobs may be missing from anything read before it. */
  readonly wakeRevision: number;
}

/** How far one run of a batch has got in the first ready jobs. */
interface Run {
  readonly head: Fact;
  next: number;
}

const headKeys = { min: 16, max: 2_048 };

/**
 * Returns the first ready job for a claim in a transaction, `"none"` if none is ready, or `"later"` if
 * this batch cannot have one. The commit loads the following jobs ahead.
 */
export function pickJob(
  draft: Draft,
  queue: QueueKeys,
  demand: Demand,
): StoredJob | "none" | "later" {
  const run = draft.local(queue.index.ready, () => begin(draft, queue, demand));
  const { head } = run;
  const listed = nextListed(draft, queue, run);
  const added = firstAdded(draft, head);
  const entry = added && (listed === undefined || added.key < listed.key) ? added : listed;
  if (entry !== undefined) {
    if (entry === listed) run.next += 1;
    draft.requireNoNewKeys(head, entry.key);
    return new StoredJob(draft, queue, entry.text);
  }
  if (head.more || head.revision < demand.wakeRevision) draft.refresh(head.read);
  if (head.more) return "later";
  draft.requireNoNewKeys(head);
  return "none";
}

function begin(draft: Draft, queue: QueueKeys, { claims }: Demand): Run {
  const { ready } = queue.index;
  const limit = Math.min(headKeys.max, Math.max(headKeys.min, 4 * claims));
  // A shorter head will do until the commit reads the next one.
  const isKnown = draft.attempt.cache.get(`head${ready}`) !== undefined;
  const run = { head: draft.head(ready, isKnown ? Math.ceil(limit / 16) : limit), next: 0 };
  draft.beforeCommit.push(() => {
    const left = run.head.entries.slice(run.next);
    const hasAdded = (draft.sets.get(ready)?.added.size ?? 0) > 0;
    if (hasAdded || left.length < 2 * claims) draft.prefetch({ kind: "head", key: ready, limit });
    for (const { text } of left.slice(0, claims)) {
      const key = queue.of("job", text);
      if (draft.attempt.cache.get(key) === undefined) draft.prefetch({ kind: "key", key });
    }
  });
  return run;
}

/** Returns the first listed job that is still ready, without consuming it. */
function nextListed(draft: Draft, queue: QueueKeys, run: Run): Entry | undefined {
  for (; run.next < run.head.entries.length; run.next++) {
    const entry = run.head.entries[run.next]!;
    if (draft.writes.has(entry.key)) continue;
    const job = new StoredJob(draft, queue, entry.text);
    if (job.isAt(entry.key) || draft.missing.has(job.key)) return entry;
    // Either the record or the head is out of date.
    draft.refresh({ kind: "key", key: job.key });
    draft.refresh(run.head.read);
  }
  return undefined;
}

/** Returns the first job that the draft itself has made ready, unless unread ones precede it. */
function firstAdded(draft: Draft, head: Fact): Entry | undefined {
  let first: Entry | undefined;
  for (const [key, text] of draft.sets.get(head.read.key)?.added ?? []) {
    if (first === undefined || key < first.key) first = { key, text };
  }
  const isBeyond = head.more && first !== undefined && first.key > (head.entries.at(-1)?.key ?? "");
  return isBeyond ? undefined : first;
}
