import { cluster, toBinary } from "../../../wire/proto/index.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import { decodeRequest } from "../streams/decode-request.ts";
import type { ServeUnary } from "../streams/served-call.ts";
import { clusterMembership, type OwnAddress } from "./cluster-view.ts";

/** Serves a client's first request. Any node responds from its local state. */
export function getClusterMetadata(node: LocalNode, ownAddress: OwnAddress): ServeUnary {
  return (bytes, { authority }) => {
    decodeRequest(cluster.MetadataRequestSchema, bytes);
    const membership = clusterMembership(node.status(), ownAddress(authority));
    return { body: toBinary(cluster.ClusterMembershipSchema, membership) };
  };
}
