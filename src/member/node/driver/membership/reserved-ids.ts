import type { NodeId } from "../../../../base/ids.ts";
import type { Promotion } from "../../../../raft/membership/promotion.ts";
import type { ReservedPromotion } from "./system-command.ts";

/** The applied record of the node IDs that the cluster has handed out (rule: reserved-ids). */
export interface ReservedIds {
  /** The highest ID known to have been reserved or removed, or 0. */
  readonly highestFormerId: number;
  /** Returns `undefined` for a voter, and for a learner that was added without a reservation. */
  reservedPromotionOf(id: NodeId): ReservedPromotion | undefined;
  /** Whether the node is a member of the applied configuration. */
  isMember(id: NodeId): boolean;
  /** Returns `undefined` until a leader has recorded its first contact with the member. */
  instanceOf?(id: NodeId): string | undefined;
}

/** For a state machine without system records. */
export const NO_RESERVED_IDS: ReservedIds = {
  highestFormerId: 0,
  reservedPromotionOf: () => undefined,
  isMember: () => true,
};

/** Returns when a learner becomes a voter, or `undefined` if that is not known yet. */
export function promotionOf(reservations: ReservedIds, id: NodeId): Promotion | undefined {
  // A reservation precedes the entry that adds its node. A new leader may have applied neither.
  if (!reservations.isMember(id)) return undefined;
  return reservations.reservedPromotionOf(id) ?? "balanced";
}
