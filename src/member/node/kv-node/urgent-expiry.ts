import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { EXPIRE_LEASES_MAX } from "../../../store/kv/leases/bounds.ts";
import { OVERDUE_SEARCH_KEYS, type Overdue } from "../../../store/kv/leases/overdue-keys.ts";
import type { KeyRange } from "../../../store/kv/prefix-range.ts";
import type { ExpireCommand, LeaseDeadline } from "../../../wire/codec/kv-command.ts";
import type { ClusterTime } from "../driver/cluster-time.ts";

export interface UrgentExpirySetup {
  readonly store: KvStateMachine;
  readonly time: ClusterTime;
  /** Whether this node is the leader and has applied its no-op entry. */
  readonly leads: () => boolean;
  readonly propose: (command: ExpireCommand) => Promise<void>;
  /** Iterates over the ranges of the open watches, which may change in between. */
  readonly watched: () => Iterator<KeyRange, void>;
}

/** A sweep that is later than this has a backlog. It is also the time between two passes. */
const lagMsMax = 100;
/** Limits on the leases in flight. They differ, so that large ranges leave capacity to the rest. */
const inFlightMax = { largeRanges: 1_024, clientLeases: 2_048, calls: 8_192 };
/** How many of each a pass checks. The next pass continues with the others. */
const perPass = { clientLeases: 2_048, watches: 128 };

/**
 * Expires the keys that a call or a watch waits for, and the leases of clients, ahead of the sweeps,
 * which go by deadline (rule: expiry-blocks-no-other-key).
 */
export class UrgentExpiry {
  readonly #setup: UrgentExpirySetup;
  readonly #inFlight = new Set<number>();
  #nextPassMs = Number.NEGATIVE_INFINITY;
  #checkedLease = 0;
  #watched: Iterator<KeyRange, void> | undefined;

  constructor(setup: UrgentExpirySetup) {
    this.#setup = setup;
  }

  /** Whether this leader is late in expiring leases and keys with a TTL. Reads no clock. */
  get hasTtlBacklog(): boolean {
    const { store, leads } = this.#setup;
    const { nextDeadlineMs } = store;
    return nextDeadlineMs !== undefined && store.lastStampMs - nextDeadlineMs > lagMsMax && leads();
  }

  /** Whether the leader is late in expiring keys with `expiresAt`, by this node's clock. */
  get hasWallBacklog(): boolean {
    const { store, time } = this.#setup;
    const { nextWallDeadlineMs } = store;
    return nextWallDeadlineMs !== undefined && time.clock.wallMs() - nextWallDeadlineMs > lagMsMax;
  }

  readonly isInFlight = (id: number): boolean => this.#inFlight.has(id);

  /** Proposes the expiry of what a search has found. Returns whether that covers its ranges. */
  remove({ leases, isComplete }: Overdue): boolean {
    const leasesMax = isComplete ? inFlightMax.calls : inFlightMax.largeRanges;
    return this.#propose(leases, leasesMax) && isComplete;
  }

  tick(): void {
    const { time, leads } = this.#setup;
    const { hasTtlBacklog, hasWallBacklog } = this;
    if (!(hasTtlBacklog || hasWallBacklog) || !leads()) return;
    if (time.clock.nowMs() < this.#nextPassMs) return;
    this.#nextPassMs = time.clock.nowMs() + lagMsMax;
    const ranges = this.#nextWatched();
    if (hasTtlBacklog) {
      this.#expireClientLeases();
      this.#expireWatched(ranges, false, time.nowMs());
    }
    if (hasWallBacklog) this.#expireWatched(ranges, true, time.clock.wallMs());
  }

  #expireClientLeases(): void {
    const { store, time } = this.#setup;
    const leases = store.grantedLeasesAfter(this.#checkedLease, perPass.clientLeases);
    this.#checkedLease = leases.length < perPass.clientLeases ? 0 : leases.at(-1)!.id;
    const nowMs = time.nowMs();
    const due = leases.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    this.#propose(due, inFlightMax.clientLeases);
  }

  #nextWatched(): KeyRange[] {
    const ranges: KeyRange[] = [];
    this.#watched ??= this.#setup.watched();
    while (this.#watched !== undefined && ranges.length < perPass.watches) {
      const { done, value } = this.#watched.next();
      if (done) this.#watched = undefined;
      else ranges.push(value);
    }
    return ranges;
  }

  #expireWatched(ranges: readonly KeyRange[], wallClock: boolean, nowMs: number): void {
    const keysMax = OVERDUE_SEARCH_KEYS / ranges.length;
    const query = { wallClock, nowMs, keysMax, stopsAt: this.isInFlight };
    for (const range of ranges) this.remove(this.#setup.store.findOverdue(() => [range], query));
  }

  /** Returns false if it has left some out, because `leasesMax` are in flight. */
  #propose(due: readonly LeaseDeadline[], leasesMax: number): boolean {
    const { store, propose } = this.#setup;
    const added = due.filter(({ id }) => !this.#inFlight.has(id) && store.mayExpire(id));
    for (let at = 0; at < added.length;) {
      if (this.#inFlight.size >= leasesMax) return false;
      const command = store.expiryOf(added.slice(at, at + EXPIRE_LEASES_MAX));
      // The filter above has found further damage.
      if (command === undefined) return false;
      at += command.leases.length;
      for (const { id } of command.leases) this.#inFlight.add(id);
      const done = (): void => {
        for (const { id } of command.leases) this.#inFlight.delete(id);
      };
      // The proposer counts a failure, and the next call or tick tries again.
      propose(command).then(done, done);
    }
    return true;
  }
}
