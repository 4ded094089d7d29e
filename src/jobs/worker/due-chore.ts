import type { Timer } from "../../base/ports/clock.ts";
import { atDate } from "../../coordination/internal/date-alarm.ts";
import type { Transaction } from "../../coordination/transact/transaction.ts";
import { numberAt, sortable } from "../core/sortable.ts";
import { NEVER } from "../store/job-record.ts";
import type { QueueChange } from "../store/queue-change.ts";
import type { QueueStore } from "../store/queue-store.ts";
import type { IndexPage } from "../store/read-index.ts";
import { Chore } from "./chore.ts";
import type { ClockLead } from "./clock-lead.ts";

/** One pass over the entries that are due. */
export interface DueRound {
  /** The time up to which entries are due. */
  readonly now: number;
  /** When this worker found the first of the entries that it has been working through since. */
  readonly noticedAt: number;
  /** Reads the first due entries. */
  read(): Promise<IndexPage>;
  /** Commits a change, unless another worker has been faster and this one leaves the rest to it. */
  commit<T>(
    how: "change" | "move",
    work: (change: QueueChange, tx: Transaction) => Promise<T>,
  ): Promise<T | undefined>;
}

/** An index whose keys continue with a time. */
export interface DueIndex {
  readonly prefix: string;
  read(options: { readonly end?: string; readonly limit: number }): Promise<IndexPage>;
  /** Removes some of the due entries, and does what they call for. */
  run(round: DueRound): Promise<void>;
}

export interface DueChoreSetup {
  readonly store: QueueStore;
  readonly lead: ClockLead;
  readonly signal: AbortSignal;
  /** How long this worker leaves a chore to those that rank before it. */
  readonly turnMs: () => number;
  /** The most entries in one transaction. */
  readonly batch: () => number;
  readonly onError: (error: unknown) => void;
}

/** A worker whose clock is ahead checks this often, so that it notices a correction. */
const aheadPollMs = 5_000;
/** With more due entries than this, other workers wait this many times longer for the first. */
const crowd = { entries: 20, patience: 15 };

/**
 * Acts on the entries of an index at their times (rule: one-promoter). The queue's first worker does so at once.
 * Any other steps in only if the front of the index stands still, and stops at a conflict that has moved it.
 */
export class DueChore {
  readonly #setup: DueChoreSetup;
  readonly #index: DueIndex;
  readonly #chore: Chore;
  #alarm: Timer | undefined;
  /** Set while this worker works through due entries. */
  #noticedAt: number | undefined;
  /** The first of many due entries, and until when this worker leaves it to others. */
  #awaited: { readonly key: string; readonly untilMs: number } | undefined;

  constructor(setup: DueChoreSetup, index: DueIndex) {
    this.#setup = setup;
    this.#index = index;
    this.#chore = new Chore(setup.store.clock, () => this.#run(), setup.onError);
  }

  /** Checks the index, which has changed. */
  request(delayMs = 0): void {
    this.#chore.request(delayMs + this.#setup.turnMs());
  }

  /** Acts on what is due now, whichever worker's turn it is. */
  async runOnce(): Promise<void> {
    const now = this.#setup.store.now();
    await this.#index.run(this.#round(now, now));
  }

  stop(): void {
    this.#chore.stop();
    this.#alarm?.cancel();
  }

  async #run(): Promise<void> {
    const { store, lead, signal } = this.#setup;
    const index = this.#index;
    const noticedAt = this.#noticedAt;
    this.#noticedAt = undefined;
    this.#alarm?.cancel();
    const [first] = (await index.read({ limit: 1 })).entries;
    const time = first === undefined ? NEVER : numberAt(first.position, index.prefix.length);
    if (signal.aborted || time >= NEVER) return;
    if (time > store.now()) {
      this.#alarm = atDate(store.clock, time, () => this.request());
      return;
    }
    const now = await lead.now();
    const waitMs =
      time > now
        ? Math.min(time - now, aheadPollMs)
        : noticedAt === undefined
          ? await this.#patienceMs(first!.key, time, now)
          : 0;
    if (waitMs > 0) return this.#chore.request(waitMs);
    const round = this.#round(now, noticedAt ?? now, first!.key);
    await index.run(round);
    if (round.hasYielded) return this.request();
    this.#noticedAt = round.noticedAt;
    this.#chore.request();
  }

  /** Returns how much longer the workers that rank before this one get for the entry `key`. */
  async #patienceMs(key: string, time: number, now: number): Promise<number> {
    const turnMs = this.#setup.turnMs();
    if (turnMs === 0 || now < time + turnMs) return turnMs && time + turnMs - now;
    const { clock } = this.#setup.store;
    if (this.#awaited?.key !== key) {
      const { count } = await this.#index.read({ end: this.#endOf(now), limit: 1 });
      if (count <= crowd.entries) return 0;
      this.#awaited = { key, untilMs: clock.nowMs() + crowd.patience * turnMs };
    }
    return this.#awaited.untilMs - clock.nowMs();
  }

  /** With `front`, the key of the first entry, the round may be left to a worker that removes it. */
  #round(now: number, noticedAt: number, front?: string): DueRound & { hasYielded: boolean } {
    const { store, signal, batch, turnMs } = this.#setup;
    // A conflict alone proves no progress: a commit also fails while another transaction waits for its turn.
    const isOvertaken = async () =>
      front !== undefined &&
      turnMs() > 0 &&
      (await this.#index.read({ limit: 1 })).entries[0]?.key !== front;
    const round = {
      now,
      noticedAt,
      hasYielded: false,
      read: () => this.#index.read({ end: this.#endOf(now), limit: batch() }),
      commit: <T>(
        how: "change" | "move",
        work: (change: QueueChange, tx: Transaction) => Promise<T>,
      ) => {
        let attempts = 0;
        return store[how](async (change, tx) => {
          // A full store repeats the change with its reserve.
          if (!change.usesReserve && ++attempts > 1 && (await isOvertaken())) {
            round.hasYielded = true;
            return undefined;
          }
          return await work(change, tx);
        }, signal);
      },
    };
    return round;
  }

  #endOf(now: number): string {
    return this.#index.prefix + sortable(now + 1);
  }
}
