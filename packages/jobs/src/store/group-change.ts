import { newOrder } from "../core/sortable.js";
import { type Basis, Draft, type QueueReader } from "./draft.js";
import { type NextEntry, parse, textOf, type WaitingEntry } from "./job-record.js";

interface Standby {
  readonly key: string;
  readonly entry: WaitingEntry;
}

/**
 * What one transaction does to a group. Its jobs wait on standby, in order. The first of them is
 * admitted, which gives it a slot and makes it ready, when a slot is free and the job before it has
 * started. Only one job per group is ready for its first attempt, so they start in order whichever
 * workers claim them, and a large group is no longer in the line than a small one.
 */
export class GroupChange {
  readonly #store: QueueReader;
  readonly #group: string;
  readonly #arrivals: Standby[] = [];
  readonly #withdrawn = new Set<string>();
  #freedSlots = 0;
  #isNextRemoved = false;
  #mustAdvance = false;

  constructor(store: QueueReader, group: string) {
    this.#store = store;
    this.#group = group;
  }

  /** Adds a job to the end of the group. */
  arrive(key: string, entry: WaitingEntry): void {
    this.#arrivals.push({ key, entry });
  }

  /** Admits the next job if it is its turn. */
  advance(): void {
    this.#mustAdvance = true;
  }

  /** Notes that the transaction deletes a standby key. */
  withdraw(key: string): void {
    this.#withdrawn.add(key);
    this.advance();
  }

  freeSlot(draft: Draft, id: string, { isNext }: { readonly isNext: boolean }): void {
    const { keys } = this.#store;
    draft.delete(keys.slots(this.#group) + id);
    this.#freedSlots += 1;
    if (isNext) draft.delete(keys.next(this.#group));
    this.#isNextRemoved ||= isNext;
    this.advance();
  }

  async writeTo(draft: Draft, basis: Basis): Promise<void> {
    const [first, ...rest] = this.#arrivals;
    for (const { key, entry } of rest) draft.put(key, JSON.stringify(entry));
    if (this.#mustAdvance) await this.#admitIfDue(draft, basis);
    else if (first !== undefined) this.#admitIfIdle(draft, basis, first);
  }

  /** Reads nothing, so adding to a busy group never conflicts with its workers. */
  #admitIfIdle(draft: Draft, basis: Basis, job: Standby): void {
    const { keys } = this.#store;
    const [admitted, held] = [new Draft(), new Draft()];
    admitted.require(
      { key: { prefix: keys.slots(this.#group) }, count: { less: basis.config.groupConcurrency } },
      { key: keys.next(this.#group), exists: false },
      { key: { prefix: keys.standby(this.#group) }, count: 0 },
    );
    this.#admit(admitted, basis, job.entry);
    held.put(job.key, JSON.stringify(job.entry));
    draft.either(admitted, held);
    draft.put(keys.wake, "");
  }

  /** Requires only the facts that decide the outcome, to conflict as rarely as possible. */
  async #admitIfDue(draft: Draft, basis: Basis): Promise<void> {
    const store = this.#store;
    const { keys } = store;
    const slots = { prefix: keys.slots(this.#group) };
    const standby = { prefix: keys.standby(this.#group) };
    const next = keys.next(this.#group);
    const [taken, unstarted, front] = await Promise.all([
      store.read(slots, { countOnly: true }),
      store.read(next, { countOnly: true }),
      store.read(standby, { limit: this.#withdrawn.size + 1 }),
    ]);
    const [arrival] = this.#arrivals;
    if (arrival !== undefined) draft.put(arrival.key, JSON.stringify(arrival.entry));
    const slotsMax = basis.config.groupConcurrency + this.#freedSlots;
    if (taken.count >= slotsMax)
      return draft.require({ key: slots, count: { greater: slotsMax - 1 } });
    if (!this.#isNextRemoved) {
      draft.require({ key: next, exists: unstarted.count > 0 });
      if (unstarted.count > 0) return;
    }
    const at = front.entries.findIndex(({ key }) => !this.#withdrawn.has(textOf(key)));
    const found = front.entries[at];
    const head = found
      ? { key: textOf(found.key), entry: parse<WaitingEntry>(found.value) }
      : arrival;
    if (found === undefined) draft.require({ key: standby, count: this.#withdrawn.size });
    else {
      const ahead = { start: standby.prefix, end: found.key };
      draft.require({ key: found.key, exists: true }, { key: ahead, count: at });
    }
    if (head === undefined) return;
    draft.require({ key: slots, count: { less: slotsMax } });
    draft.delete(head.key);
    this.#admit(draft, basis, head.entry);
    draft.put(keys.wake, "");
  }

  #admit(draft: Draft, { revision }: Basis, entry: WaitingEntry): void {
    const { keys, clock } = this.#store;
    const key = keys.readyAt(entry.priority, entry.version) + newOrder(clock, revision);
    const next: NextEntry = { id: entry.id, key: keys.relative(key) };
    draft.put(key, JSON.stringify(entry));
    draft.put(keys.slots(this.#group) + entry.id, "");
    draft.put(keys.next(this.#group), JSON.stringify(next));
  }
}
