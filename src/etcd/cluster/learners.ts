import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { Member } from "../../raft/membership/configuration.ts";
import { KV, Maintenance, RangeRequestSchema } from "../../wire/proto/etcd.ts";
import type { DescMethod } from "../../wire/proto/index.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";

type HasNode = Pick<EtcdNode, "node">;

/** A member that was added as a voter is listed as one even while it catches up, as in etcd. */
export function isListedAsLearner({ node }: HasNode, { id, status }: Member): boolean {
  return status !== "active" && node.driver.reservations.reservedPromotionOf(id) !== "prompt";
}

/**
 * Refuses the calls that etcd's learners refuse, if this node was added with `member add --learner`.
 * Learners that joined in another way serve all calls.
 */
export function checkLearnerServes(
  { node }: HasNode,
  method: DescMethod,
  request?: Uint8Array,
): void {
  if (node.driver.reservations.reservedPromotionOf(node.identity.nodeId) !== "manual") return;
  if (method === Maintenance.method.status || method === Maintenance.method.snapshot) return;
  const isRange = method === KV.method.range && request !== undefined;
  if (isRange && decodeRequest(RangeRequestSchema, request).serializable) return;
  throw refusal("notForLearner");
}
