import { type Candidate, numberAt, type Ranked, ReadyWindow } from "@d-engine/jobs/internal";
import { StoredJob } from "../jobs/stored-job.js";
import type { QueueKeys } from "../queue-keys.js";
import type { Entry, Fact } from "../store/cache.js";
import type { Draft } from "../store/draft.js";

type Listed = Entry & Candidate;

/** A worker's demand for jobs. */
export interface Demand extends Ranked {
  /** The number of claims that are waiting to be committed. */
  readonly claims: number;
  /** The revision of the last wake-up. Jobs may be missing from anything read before it. */
  readonly wakeRevision: number;
}

/** The choices of one run of a batch. */
interface Run {
  readonly head: Fact;
  readonly window: ReadyWindow<Listed>;
  readonly nowMs: number;
  next: Listed[];
}

/** Chooses the ready jobs that one worker claims, and has the following ones loaded ahead. */
export class JobPicker {
  readonly #queue: QueueKeys;
  readonly #window = new ReadyWindow<Listed>();
  #filledFrom: Fact | undefined;

  constructor(queue: QueueKeys) {
    this.#queue = queue;
  }

  /** Returns the next job, `"none"` if none is ready, or `"later"` if this batch cannot have one. */
  pick(draft: Draft, demand: Demand): StoredJob | "none" | "later" {
    const run = draft.local(this, () => this.#begin(draft, demand));
    const { head } = run;
    const listed = this.#nextListed(draft, run, demand);
    const added = firstAdded(draft, head);
    const entry = added && (listed === undefined || added.key < listed.key) ? added : listed;
    if (entry !== undefined) {
      if (entry === listed) run.next.shift();
      draft.requireNoNewKeys(head, entry.key);
      return new StoredJob(draft, this.#queue, entry.text);
    }
    const isEmpty = !head.more && run.window.size === 0;
    if (!isEmpty || head.revision < demand.wakeRevision) draft.refresh(head.read);
    if (!isEmpty) return "later";
    draft.requireNoNewKeys(head);
    return "none";
  }

  #begin(draft: Draft, demand: Demand): Run {
    const { ready } = this.#queue.index;
    const limit = ReadyWindow.sizeFor(2 * demand.claims, demand);
    // A shorter head will do until the commit reads the next one.
    const isKnown = draft.attempt.cache.get(`head${ready}`) !== undefined;
    const head = draft.head(ready, isKnown ? Math.ceil(limit / 16) : limit);
    if (head !== this.#filledFrom && head.revision > 0) {
      const entries = head.entries.map(({ key, text }) => {
        return { key, text, priority: numberAt(key, ready.length) };
      });
      this.#window.fill(entries, head, head.readMs);
      this.#filledFrom = head;
    }
    const isFresh = head.round === draft.attempt.round;
    const nowMs = isFresh ? head.readMs : draft.attempt.clock.nowMs();
    const window = head.revision > 0 ? this.#window.copy() : new ReadyWindow<Listed>();
    const run = { head, window, nowMs, next: [] };
    draft.beforeCommit.push(() => this.#loadAhead(draft, run, demand, limit));
    return run;
  }

  /** Returns the first of this worker's candidates that is still ready, without consuming it. */
  #nextListed(draft: Draft, run: Run, demand: Demand): Listed | undefined {
    for (;;) {
      if (run.next.length === 0) run.next = run.window.take(demand.claims, demand, run.nowMs);
      const [entry] = run.next;
      if (entry === undefined) return undefined;
      const job = new StoredJob(draft, this.#queue, entry.text);
      if (!draft.writes.has(entry.key)) {
        if (job.isAt(entry.key) || draft.missing.has(job.key)) return entry;
        // Either the record or the head is out of date.
        draft.refresh({ kind: "key", key: job.key });
        draft.refresh(run.head.read);
      }
      run.next.shift();
    }
  }

  /** Has the commit read what the next batch needs, which then takes a single round trip. */
  #loadAhead(draft: Draft, { window, nowMs }: Run, demand: Demand, limit: number): void {
    const { ready } = this.#queue.index;
    const hasAdded = (draft.sets.get(ready)?.added.size ?? 0) > 0;
    if (hasAdded || window.ownCount(demand) < 2 * demand.claims) {
      draft.prefetch({ kind: "head", key: ready, limit });
    }
    for (const { text } of window.take(demand.claims, demand, nowMs)) {
      const key = this.#queue.of("job", text);
      if (draft.attempt.cache.get(key) === undefined) draft.prefetch({ kind: "key", key });
    }
  }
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
