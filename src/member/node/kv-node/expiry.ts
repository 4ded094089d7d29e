import type { ExpireCommand, LeaseDeadline } from "../../../wire/codec/kv-command.ts";
import type { ClusterTime } from "../driver/cluster-time.ts";
import { isUnreadableState } from "../driver/unreadable-state.ts";
import type { TimedStore } from "./timed-store.ts";

type ProposeExpiry = (command: ExpireCommand, stampMs: number) => Promise<void>;

/**
 * Limits on the expire commands in flight, which every other call waits behind. A cluster needs a few
 * thousand leases per round trip to keep its members busy. A lone node needs only enough to keep
 * applying while it writes, unless clients add leases faster than that.
 */
const inFlightMax = { alone: 4, most: 16 };

export interface ExpiryLoad {
  readonly isOnlyMember: boolean;
  readonly leaseCount: number;
}

/**
 * Proposes the expiry of due leases during one leadership term. Each command includes the deadline
 * that the leader saw, so a lease renewed in the meantime survives. This makes commands harmless
 * even if they are lost, duplicated or sent by a stale leader (rule: cluster-time).
 */
export class Expiry {
  readonly #store: Pick<TimedStore, "expiredAt">;
  readonly #time: Pick<ClusterTime, "nowMs">;
  readonly #propose: ProposeExpiry;
  readonly #load: (() => ExpiryLoad) | undefined;
  #inFlight = 0;
  #inFlightAloneMax = inFlightMax.alone;
  /** The last lease whose expiry was proposed. It stays in the store until that is applied. */
  #after: LeaseDeadline | undefined;
  /** True if a proposal failed or may be lost. Later leases wait, to preserve the order. */
  #failed = false;
  #ended = false;

  constructor(
    store: Pick<TimedStore, "expiredAt">,
    time: Pick<ClusterTime, "nowMs">,
    propose: ProposeExpiry,
    load?: () => ExpiryLoad,
  ) {
    this.#load = load;
    this.#store = store;
    this.#time = time;
    this.#propose = propose;
  }

  /** Proposes the expiry of due leases, up to the in-flight limit. */
  pump(): void {
    if (this.#inFlight === 0) {
      this.#after = undefined;
      this.#failed = false;
    }
    const load = this.#load?.();
    const limit = load?.isOnlyMember ? this.#inFlightAloneMax : inFlightMax.most;
    while (!this.#ended && !this.#failed && this.#inFlight < limit) {
      const nowMs = this.#time.nowMs();
      const command = this.#store.expiredAt(nowMs, this.#after);
      if (command === undefined) return;
      this.#after = command.leases.at(-1);
      this.#inFlight += 1;
      this.#propose(command, nowMs).then(
        () => this.#done(load),
        () => this.#lost(),
      );
    }
  }

  /** Stops proposing, because the leadership term has ended. Commands in flight are ignored. */
  end(): void {
    this.#ended = true;
  }

  #done(before: ExpiryLoad | undefined): void {
    this.#inFlight -= 1;
    const isGaining = (this.#load?.().leaseCount ?? 0) < (before?.leaseCount ?? 0);
    this.#inFlightAloneMax = isGaining
      ? Math.max(inFlightMax.alone, this.#inFlightAloneMax - 1)
      : Math.min(inFlightMax.most, this.#inFlightAloneMax * 2);
    try {
      // Continue without waiting for a tick, or a large backlog of leases would expire late.
      if (!this.#failed) this.pump();
    } catch (error) {
      if (!isUnreadableState(error)) throw error;
    }
  }

  /** Handles a failed or lost proposal. A later tick starts over once no command is in flight. */
  #lost(): void {
    this.#inFlight -= 1;
    this.#failed = true;
  }
}
