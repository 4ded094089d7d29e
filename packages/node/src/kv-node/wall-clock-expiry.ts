import type { ExpireCommand, LeaseDeadline } from "@d-engine/codec";
import { backoffMs, type CancelSignal, type Clock, EngineError, sleep } from "@d-engine/core";
import { EXPIRE_LEASES_MAX, type KeyRange, type KvStateMachine } from "@d-engine/kv";
import { Expiry } from "./expiry.js";

export interface WallClockExpirySetup {
  readonly store: KvStateMachine;
  readonly clock: Clock;
  /** Whether this node is the leader and has applied its no-op entry. */
  readonly leads: () => boolean;
  /** Throws unless `leads` is true. */
  readonly checkLeads: () => void;
  /** Throws if the node has stopped. */
  readonly checkServing: () => void;
  readonly propose: (command: ExpireCommand) => Promise<void>;
  /** Counts a call that was rejected for lack of capacity, and returns when to retry it. */
  readonly rateLimited: () => number;
}

/** Computed only if some key is overdue, which is rare. */
export type Ranges = () => Iterable<KeyRange>;

/** Maximum number of reads that wait for overdue keys to be removed. */
const waitingReadsMax = 10_000;
/** Maximum number of keys whose removal may be in flight on behalf of calls. */
const urgentKeysMax = 8_192;
/** Delay after a failed proposal, since the cause tends to persist. */
const retryDelayMs = 100;
const poll = { firstMs: 1, maxMs: 50 };

/**
 * Removes keys whose `expiresAt` has passed, and keeps calls from seeing them in the meantime
 * (rule: wall-clock-expiry). A key ends only through a log entry, so calls do not hide an overdue
 * key: a read waits for that entry, and a write is placed behind it. A wrong clock can therefore
 * remove a key early or late, but cannot make it come back.
 */
export class WallClockExpiry {
  readonly #setup: WallClockExpirySetup;
  readonly #sweep: Expiry;
  /** The leases whose removal has been proposed ahead of the sweep. */
  readonly #urgent = new Set<number>();
  #waitingReads = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(setup: WallClockExpirySetup) {
    const { store, clock } = setup;
    this.#setup = setup;
    this.#sweep = new Expiry(
      { expiredAt: (wallMs, after) => store.expiredByWallClock(wallMs, after) },
      { nowMs: () => clock.wallMs() },
      (command) => this.#propose(command as ExpireCommand),
    );
  }

  tick(): void {
    if (this.dueMs <= this.#setup.clock.nowMs()) this.#sweep.pump();
  }

  /** Clock time at which the leader must remove the next key. */
  get dueMs(): number {
    const { store, clock, leads } = this.#setup;
    const deadlineMs = store.nextWallDeadlineMs;
    if (deadlineMs === undefined || !leads()) return Number.POSITIVE_INFINITY;
    return Math.max(this.#pausedUntilMs, clock.nowMs() + deadlineMs - clock.wallMs());
  }

  /** Whether a read of `ranges` could see a key that was due at `wallMs`. */
  isOverdue(ranges: Ranges, wallMs: number): boolean {
    return this.#setup.store.overdueKeys(ranges, wallMs)?.length !== 0;
  }

  /**
   * Proposes the removal of the overdue keys that a command touches. Propose the command right
   * afterwards.
   *
   * @throws EngineError `RATE_LIMITED` if there are too many; `NOT_LEADER`, `LEADER_CHANGED`
   */
  removeBefore(command: Uint8Array): void {
    const { store, clock, checkLeads } = this.#setup;
    const overdue = store.overdueKeys(() => store.rangesOf(command), clock.wallMs());
    if (overdue?.length === 0) return;
    checkLeads();
    if (overdue === undefined || !this.#remove(overdue)) throw this.#backlogError();
  }

  /**
   * Resolves once no key in `ranges` is left that was due at `wallMs`.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` at `deadlineMs`, `RATE_LIMITED` if too many wait
   */
  async removed(
    ranges: Ranges,
    wallMs: number,
    {
      deadlineMs,
      signal,
    }: { readonly deadlineMs: number; readonly signal?: CancelSignal | undefined },
  ): Promise<void> {
    const { store, clock, leads, checkServing } = this.#setup;
    if (this.#waitingReads >= waitingReadsMax) throw this.#backlogError();
    this.#waitingReads += 1;
    try {
      for (let polls = 0; ; polls++) {
        checkServing();
        const overdue = store.overdueKeys(ranges, wallMs);
        if (overdue?.length === 0) return;
        if (overdue !== undefined && leads()) this.#remove(overdue);
        const delayMs = backoffMs(poll, polls);
        if (clock.nowMs() + delayMs >= deadlineMs) throw notRemoved();
        await sleep(clock, delayMs, { signal });
      }
    } finally {
      this.#waitingReads -= 1;
    }
  }

  /** Returns false, and proposes nothing, if too many removals are in flight. */
  #remove(overdue: readonly LeaseDeadline[]): boolean {
    const added = overdue.filter(({ id }) => !this.#urgent.has(id));
    if (this.#urgent.size + added.length > urgentKeysMax) return false;
    for (let at = 0; at < added.length; at += EXPIRE_LEASES_MAX) {
      const leases = added.slice(at, at + EXPIRE_LEASES_MAX);
      for (const { id } of leases) this.#urgent.add(id);
      const done = (): void => {
        for (const { id } of leases) this.#urgent.delete(id);
      };
      // The proposer counts a failure, and the next call or tick tries again.
      this.#propose({ kind: "expire", leases }).then(done, done);
    }
    return true;
  }

  async #propose(command: ExpireCommand): Promise<void> {
    try {
      await this.#setup.propose(command);
    } catch (error) {
      this.#pausedUntilMs = this.#setup.clock.nowMs() + retryDelayMs;
      throw error;
    }
  }

  #backlogError(): EngineError {
    const message = "the node is still removing many expired keys; try again in a moment";
    return new EngineError("RATE_LIMITED", message, { retryAfterMs: this.#setup.rateLimited() });
  }
}

function notRemoved(): EngineError {
  const message =
    "a key has expired by this node's clock, but the leader has not removed it yet; " +
    "check that there is a leader and that the members' clocks agree";
  return new EngineError("CLUSTER_UNAVAILABLE", message);
}
