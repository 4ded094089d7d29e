import { EngineError } from "../../../base/errors.ts";
import type { NodeId, Term } from "../../../base/ids.ts";
import { BASE_LEVEL } from "../kv-node/feature-gate.ts";
import {
  decodeGreeting,
  encodeGreetRequest,
  type Greet,
  type Introduction,
} from "./introduction.ts";
import type { PeerProof } from "./peer-proof.ts";

/** Returns the reason to refuse a member of a release before 0.6.0 (rule: oldest-release). */
export function refuseOldRelease(peer: {
  readonly nodeId: NodeId;
  readonly featureLevel?: number | undefined;
}): string | undefined {
  if ((peer.featureLevel ?? 0) >= BASE_LEVEL) return undefined;
  return (
    `node ${peer.nodeId} runs a d-engine older than 0.6.0, which cannot share a cluster with a ` +
    "release after 0.6.0: upgrade all members to 0.6.0 first, or stop them all before you upgrade"
  );
}

/** No cluster has this ID, so the responder keeps nothing of the handshake. */
const noCluster = "0".repeat(32);

/**
 * Asks the endpoints for their releases before a join, which would add a learner that never serves.
 *
 * @throws EngineError `VERSION_MISMATCH` if one of them runs a release before 0.6.0
 */
export async function checkReleases(
  endpoints: readonly string[],
  { nodeId, instanceId }: Pick<Introduction, "nodeId" | "instanceId">,
  { greet, secret }: { readonly greet: Greet; readonly secret?: PeerProof | undefined },
): Promise<void> {
  const from = { clusterId: noCluster, nodeId, instanceId, hasData: false, term: 0 as Term };
  const headers = secret?.sign({}, from) ?? {};
  const answers = endpoints.map((address) => greet(address, encodeGreetRequest(from), headers));
  for (const heard of await Promise.all(answers)) {
    const greeting = typeof heard === "string" ? undefined : decodeGreeting(heard.body);
    const reason = greeting && refuseOldRelease(greeting.from);
    if (reason !== undefined) throw new EngineError("VERSION_MISMATCH", reason);
  }
}
