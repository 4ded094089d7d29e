import { CLUSTER_HEADER } from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import { cluster, create, toBinary } from "@d-engine/proto";
import type { LocalNode } from "../kv-node/local-node.js";
import { decodeRequest } from "../streams/decode-request.js";
import type { ServeUnary } from "../streams/served-call.js";
import { addressOf, type OwnAddress, usableLeader } from "./cluster-view.js";

/** Says who leads; ends with UNAVAILABLE while nobody that this node knows of can serve. */
export function discoverLeader(node: LocalNode, ownAddress: OwnAddress): ServeUnary {
  return (bytes, { authority, greet }) => {
    decodeRequest(cluster.LeaderDiscoveryRequestSchema, bytes);
    const status = node.status();
    const leader = usableLeader(status);
    if (leader === undefined) {
      throw new EngineError(
        "CLUSTER_UNAVAILABLE",
        `node ${status.nodeId} knows no leader that can serve (term ${status.term})`,
      );
    }
    // Whoever joins must not end up with a leader of another cluster.
    greet({ [CLUSTER_HEADER]: node.identity.clusterId });
    const response = create(cluster.LeaderDiscoveryResponseSchema, {
      leaderId: leader.id,
      leaderAddress: addressOf(leader, status.nodeId, ownAddress(authority)),
      term: BigInt(status.term),
    });
    return { body: toBinary(cluster.LeaderDiscoveryResponseSchema, response) };
  };
}
