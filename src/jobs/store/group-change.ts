import { textOf } from "../../base/text.ts";
import type { TxnCondition } from "../../client/api/kv/txn-steps.ts";
import { newOrder } from "../core/sortable.ts";
import { type Basis, Draft, type QueueReader } from "./draft.ts";
import { putDue } from "./due-keys.ts";
import { readRateUse } from "./group-rate.ts";
import { type NextEntry, parse, type WaitingEntry } from "./job-record.ts";

interface Standby {
  readonly key: string;
  readonly entry: WaitingEntry;
}

/**
 * What one transaction does to a group (rule: group-admission). Its jobs wait on standby, in order. The
 * first of them is admitted, which gives it a slot and makes it ready, when a slot is free, the rate allows
 * it, and the job before it has started. Only one job per group is ready for its first attempt, so they
 * start in order whichever workers claim them, and a large group is no longer in the line than a small one.
 *
 * The store tests the limits when it commits, so changes to a busy group rarely conflict.
 */
export class GroupChange {
  readonly #store: QueueReader;
  readonly #draft: Draft;
  readonly #group: string;
  readonly #arrivals: Standby[] = [];
  readonly #withdrawn: string[] = [];
  /** The jobs that have started, or never will. */
  readonly #started: string[] = [];
  #freedSlots = 0;
  #isNextRemoved = false;
  #mustAdvance = false;

  constructor(store: QueueReader, draft: Draft, group: string) {
    this.#store = store;
    this.#draft = draft;
    this.#group = group;
  }

  /** Adds a job to the end of the group. */
  arrive(key: string, entry: WaitingEntry): void {
    this.#draft.put(key, JSON.stringify(entry));
    this.#arrivals.push({ key, entry });
  }

  /** Admits the next job if it is its turn. */
  advance(): void {
    this.#mustAdvance = true;
  }

  /** Notes that the handler of a job has been called, so that the job after it may start. */
  started(id: string): void {
    this.#started.push(id);
    this.advance();
  }

  /** Notes that the transaction deletes a standby key. */
  withdraw(key: string): void {
    this.#withdrawn.push(key);
    this.advance();
  }

  freeSlot(id: string, { isNext }: { readonly isNext: boolean }): void {
    const { keys } = this.#store;
    this.#draft.delete(keys.slots(this.#group) + id);
    this.#freedSlots += 1;
    if (isNext) this.#draft.delete(keys.next(this.#group));
    this.#isNextRemoved ||= isNext;
    this.started(id);
  }

  /**
   * Completes the draft. With `mayDefer`, a change to the front of the group does not fail the commit, but
   * leaves the admission to the committing worker. `isBulk` says that the transaction has many groups.
   */
  seal(basis: Basis, how: { mayDefer: boolean; isBulk: boolean }): Promise<void> | undefined {
    if (this.#mustAdvance) return this.#admitIfDue(basis, how.mayDefer);
    const [first] = this.#arrivals;
    if (first === undefined) return undefined;
    // All the branches for a thousand groups would exceed the operations of a transaction.
    if (how.isBulk && basis.config.groupRate) this.#defer(this.#draft, basis, this.#store.now());
    else this.#admitIfIdle(basis, first);
    return undefined;
  }

  /** Reads nothing, so adding to a busy group never conflicts with its workers. */
  #admitIfIdle(basis: Basis, job: Standby): void {
    const { keys } = this.#store;
    const { groupConcurrency, groupRate } = basis.config;
    const slots = { prefix: keys.slots(this.#group) };
    const isFirst: TxnCondition = { key: { prefix: keys.standby(this.#group) }, count: 0 };
    const isOpen: TxnCondition[] = [isFirst, { key: slots, count: { less: groupConcurrency } }];
    const branches: Draft[] = [];
    // With a single slot, the group's `next` or starting job would have it.
    if (groupConcurrency > 1) {
      isOpen.push({ key: keys.next(this.#group), exists: false });
      const starting = keys.starting(this.#group);
      branches.push(
        new Draft([
          { key: starting, exists: true },
          { key: slots, count: { greater: 0 } },
        ]),
      );
    }
    branches.push(this.#admission(basis, job, isOpen));
    if (groupRate) branches.push(this.#defer(new Draft([isFirst]), basis, this.#store.now()));
    this.#draft.choose(branches);
  }

  async #admitIfDue(basis: Basis, mayDefer: boolean): Promise<void> {
    const store = this.#store;
    const { keys } = store;
    const { groupConcurrency, groupRate } = basis.config;
    const [{ head, isHead }, hasStarted, rateUse] = await Promise.all([
      this.#readHead(),
      groupConcurrency > 1 ? this.#readStart() : undefined,
      groupRate && readRateUse(store, this.#group, groupRate),
    ]);
    const slotsMax = groupConcurrency + this.#freedSlots;
    const isOpen: TxnCondition[] = [
      { key: { prefix: keys.slots(this.#group) }, count: { less: slotsMax } },
    ];
    if (groupConcurrency > 1 && !this.#isNextRemoved)
      isOpen.push({ key: keys.next(this.#group), exists: false });
    if (hasStarted !== undefined) isOpen.push(hasStarted);
    // Adds race with the end of a group's last job, but only a job beside this one competes for the next.
    const defers = mayDefer && (head === undefined || groupConcurrency > 1);
    if (!defers) this.#draft.require(...isHead);
    const retryAt = head && rateUse?.retryAt;
    const branches: Draft[] = [];
    if (head !== undefined && retryAt === undefined)
      branches.push(this.#admission(basis, head, defers ? [...isOpen, ...isHead] : isOpen));
    else if (head === undefined && defers) branches.push(new Draft(isHead));
    if (defers || (groupRate && head))
      branches.push(this.#defer(new Draft(isOpen), basis, retryAt ?? store.now()));
    this.#draft.choose(branches);
  }

  /** Finds the first job on standby, and the conditions under which it still is. */
  async #readHead(): Promise<{ head: Standby | undefined; isHead: TxnCondition[] }> {
    const withdrawn = this.#withdrawn;
    const prefix = this.#store.keys.standby(this.#group);
    const { entries } = await this.#store.read({ prefix }, { limit: withdrawn.length + 1 });
    const at = entries.findIndex(({ key }) => !withdrawn.includes(textOf(key)));
    const found = entries[at];
    if (found === undefined)
      return { head: this.#arrivals[0], isHead: [{ key: { prefix }, count: entries.length }] };
    const key = textOf(found.key);
    const written = this.#draft.writes.get(key);
    const value = written?.kind === "put" ? Buffer.from(written.value) : found.value;
    return {
      head: { key, entry: parse<WaitingEntry>(value) },
      isHead: [
        { key, modRevision: found.modRevision },
        { key: { start: prefix, end: key }, count: at },
      ],
    };
  }

  /** Deletes the group's `starting` key if it is outdated. Returns the condition that no job is starting. */
  async #readStart(): Promise<TxnCondition> {
    const store = this.#store;
    const key = store.keys.starting(this.#group);
    const [stored] = (await store.read(key)).entries;
    if (stored === undefined) return { key, exists: false };
    const id = parse<string>(stored.value);
    // An older worker ends a job without deleting this key.
    const isStarting =
      !this.#started.includes(id) &&
      (await store.read(store.keys.slots(this.#group) + id, { countOnly: true })).count > 0;
    if (isStarting) return { key, exists: false };
    const isUnchanged: TxnCondition = { key, modRevision: { less: stored.modRevision + 1 } };
    const deletion = new Draft([isUnchanged]);
    deletion.delete(key);
    this.#draft.choose([deletion]);
    return isUnchanged;
  }

  #admission({ revision, config }: Basis, job: Standby, conditions: TxnCondition[]): Draft {
    const { keys, clock } = this.#store;
    const { id, priority, version } = job.entry;
    const key = keys.readyAt(priority, version) + newOrder(clock, revision);
    const next: NextEntry = { id, key: keys.relative(key) };
    const branch = new Draft(conditions);
    if (config.groupRate) {
      const permits = { prefix: keys.groupPermits(this.#group) };
      branch.require({ key: permits, count: { less: config.groupRate.max } });
    }
    if (job === this.#arrivals[0]) branch.omit(job.key);
    else branch.delete(job.key);
    branch.put(key, JSON.stringify(job.entry));
    branch.put(keys.slots(this.#group) + id, "");
    branch.put(keys.next(this.#group), JSON.stringify(next));
    this.#draft.put(keys.wake, "");
    return branch;
  }

  /** Asks a worker to admit the group's next job at `time`. Without a rate limit, that is the committing one. */
  #defer(branch: Draft, { config }: Basis, time: number): Draft {
    const { keys, clock } = this.#store;
    const due = { time, name: newOrder(clock, 0), value: { group: this.#group } };
    putDue(branch, keys, "group", due, config.groupRate ? this.#draft : null);
    return branch;
  }
}
