import { cluster, toBinary } from "@d-engine/proto";
import type { LocalNode } from "../kv-node/local-node.js";
import { decodeRequest } from "../streams/decode-request.js";
import type { ServeUnary } from "../streams/served-call.js";
import { clusterMembership, type OwnAddress } from "./cluster-view.js";

/** Serves a client's first request. Any node responds from its local state. */
export function getClusterMetadata(node: LocalNode, ownAddress: OwnAddress): ServeUnary {
  return (bytes, { authority }) => {
    decodeRequest(cluster.MetadataRequestSchema, bytes);
    const membership = clusterMembership(node.status(), ownAddress(authority));
    return { body: toBinary(cluster.ClusterMembershipSchema, membership) };
  };
}
