import { EngineError } from "../../../base/errors.ts";
import { type NodeId, nodeId } from "../../../base/ids.ts";
import {
  encodeSystemCommand,
  type ReservedPromotion,
} from "../driver/membership/system-command.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import type { KvNode } from "../kv-node/kv-node.ts";

/**
 * Adds a learner under an ID that no member has had, and resolves with that ID (rule: reserved-ids).
 *
 * @throws EngineError as `Driver.changeMembership` does
 */
export async function addNextMember(
  { driver }: Pick<KvNode, "driver">,
  address: string,
  promotion: ReservedPromotion,
  options: DeadlineOptions,
): Promise<NodeId> {
  const { members, logId } = driver.configuration;
  const { reservations } = driver;
  const id = nodeId(Math.max(reservations.highestFormerId, ...members.map(({ id }) => id)) + 1);
  await driver.proposeSystem(encodeSystemCommand({ kind: "reserveId", nodeId: id, promotion }));
  if (reservations.reservedPromotionOf(id) !== promotion) {
    throw new EngineError("CHANGE_IN_PROGRESS", `another request is adding node ${id}`);
  }
  // Any other change would drop the reservation, so the version must still be the same.
  const change = { kind: "addNode", nodeId: id, address, status: "promotable" } as const;
  await driver.changeMembership(change, { ...options, version: logId.index });
  return id;
}
