import { connectLazily, type RemoteClient } from "@d-engine/client";
import type { KvNode } from "@d-engine/node";
import { EmbeddedClient, ForwardingClient } from "@d-engine/node";
import { nodeClock } from "@d-engine/storage";
import { ProgramToken } from "./auth/program-token.js";
import type { NodeSecurity } from "./security/node-security.js";

/** Creates a client for a node in this process. Leader-only calls are forwarded to the leader. */
export function nodeClient(
  node: KvNode,
  security: Pick<NodeSecurity, "clientTls">,
  timeoutMs: number,
): ForwardingClient {
  return new ForwardingClient({
    node,
    local: new EmbeddedClient(node),
    clock: nodeClock,
    timeoutMs,
    connectPeers: () => peersOf(node, security.clientTls),
  });
}

function peersOf(node: KvNode, tls: NodeSecurity["clientTls"]): RemoteClient {
  // Look up addresses on each call, because members can move.
  const others = (): readonly string[] => {
    const { configuration, nodeId } = node.status();
    return configuration.members.filter(({ id }) => id !== nodeId).map(({ address }) => address);
  };
  const token = new ProgramToken(node);
  return connectLazily(others(), {
    clusterId: node.identity.clusterId,
    token: () => token.current(),
    tls,
  }).endpointsFrom(others);
}
