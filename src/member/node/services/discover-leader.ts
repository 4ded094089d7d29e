import { EngineError } from "../../../base/errors.ts";
import { CLUSTER_HEADER } from "../../../client/connections/known-cluster.ts";
import { cluster, create, toBinary } from "../../../wire/proto/index.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import { decodeRequest } from "../streams/decode-request.ts";
import type { ServeUnary } from "../streams/served-call.ts";
import { addressOf, type OwnAddress, usableLeader } from "./cluster-view.ts";

/** Returns the leader, or fails with UNAVAILABLE if no ready leader is known. */
export function discoverLeader(node: LocalNode, ownAddress: OwnAddress): ServeUnary {
  return (bytes, { authority, greet }) => {
    decodeRequest(cluster.LeaderDiscoveryRequestSchema, bytes);
    const status = node.status();
    const leader = usableLeader(status);
    if (leader === undefined) {
      throw new EngineError(
        "CLUSTER_UNAVAILABLE",
        `node ${status.nodeId} knows of no leader that is ready to serve (term ${status.term})`,
      );
    }
    // Send the cluster id, so that a joining node cannot follow the leader of another cluster.
    greet({ [CLUSTER_HEADER]: node.identity.clusterId });
    const response = create(cluster.LeaderDiscoveryResponseSchema, {
      leaderId: leader.id,
      leaderAddress: addressOf(leader, status.nodeId, ownAddress(authority)),
      term: BigInt(status.term),
    });
    return { body: toBinary(cluster.LeaderDiscoveryResponseSchema, response) };
  };
}
