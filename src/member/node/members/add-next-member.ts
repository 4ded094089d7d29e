import { EngineError } from "../../../base/errors.ts";
import { type NodeId, nodeId } from "../../../base/ids.ts";
import {
  encodeSystemCommand,
  type ReservedPromotion,
} from "../driver/membership/system-command.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import { ETCD_PARITY_LEVEL } from "../kv-node/feature-gate.ts";
import type { KvNode } from "../kv-node/kv-node.ts";

/**
 * Adds a learner under an ID that no member has had, and resolves with that ID (rule: reserved-ids).
 * While a member runs an older version, a `prompt` learner is added as an ordinary one, and a
 * `manual` one is refused.
 *
 * @throws EngineError as `Driver.changeMembership` does; `VERSION_MISMATCH`
 */
export async function addNextMember(
  { driver, features }: Pick<KvNode, "driver" | "features">,
  address: string,
  promotion: ReservedPromotion,
  options: DeadlineOptions,
): Promise<NodeId> {
  const { members, logId } = driver.configuration;
  const { reservations } = driver;
  const id = nodeId(Math.max(reservations.highestFormerId, ...members.map(({ id }) => id)) + 1);
  const refusal = features.refusal(ETCD_PARITY_LEVEL);
  if (refusal === undefined) {
    await driver.proposeSystem(encodeSystemCommand({ kind: "reserveId", nodeId: id, promotion }));
    if (reservations.reservedPromotionOf(id) !== promotion) {
      throw new EngineError("CHANGE_IN_PROGRESS", `another request is adding node ${id}`);
    }
  } else if (promotion === "manual") {
    throw refusal;
  }
  // Any other change would drop the reservation, so the version must still be the same.
  const change = { kind: "addNode", nodeId: id, address, status: "promotable" } as const;
  await driver.changeMembership(change, { ...options, version: logId.index });
  return id;
}
