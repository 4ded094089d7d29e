import type { LogIndex, NodeId } from "../../../base/ids.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { ReservedPromotion } from "../driver/membership/system-command.ts";

export interface Reservation {
  readonly promotion: ReservedPromotion;
  /** Index of the entry that reserved the ID. */
  readonly index: LogIndex;
}

/**
 * Tracks the node IDs that the cluster has handed out, and when their learners become voters (rule:
 * reserved-ids). This is replicated state and depends only on the log.
 */
export class MemberReservations {
  #highestId = 0;
  readonly #open = new Map<NodeId, Reservation>();

  /** The highest ID that was reserved or retired, or 0 if there is none. */
  get highestId(): number {
    return this.#highestId;
  }

  /** The reservations of learners, and of nodes that are about to be added. Sorted by node ID. */
  get open(): readonly (readonly [NodeId, Reservation])[] {
    return [...this.#open].sort(([a], [b]) => a - b);
  }

  promotionOf(id: NodeId): ReservedPromotion | undefined {
    return this.#open.get(id)?.promotion;
  }

  /** Has no effect if the ID was already handed out, so the first of two concurrent calls wins. */
  reserve(id: NodeId, reservation: Reservation): void {
    if (id <= this.#highestId) return;
    this.#highestId = id;
    this.#open.set(id, reservation);
  }

  /** Prevents this ID and all lower ones from being reserved. */
  retire(id: NodeId): void {
    this.#highestId = Math.max(this.#highestId, id);
  }

  /** Drops the earlier reservations of nodes that were promoted, removed or never added. */
  configured({ logId, members }: MembershipConfiguration): void {
    for (const [id, { index }] of this.#open) {
      const isLearner = members.some((member) => member.id === id && member.status !== "active");
      if (!isLearner && index < logId.index) this.#open.delete(id);
    }
  }
}
