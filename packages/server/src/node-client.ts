import { connectLazily, type RemoteClient } from "@d-engine/client";
import { EmbeddedClient, ForwardingClient, type KvNode, QUEUE_LIMITS } from "@d-engine/node";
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
    connectPeers: () => sharedPeersOf(node, security.clientTls),
    sharesPeers: true,
  });
}

const peerClients = new WeakMap<KvNode, RemoteClient>();

/** All clients of a node forward through one set of connections, which closes with the node. */
function sharedPeersOf(node: KvNode, tls: NodeSecurity["clientTls"]): RemoteClient {
  const known = peerClients.get(node);
  if (known !== undefined) return known;
  const peers = peersOf(node, tls);
  peerClients.set(node, peers);
  void node.driver.closed.then(() => peers.close());
  return peers;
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
    callsInFlightMax: QUEUE_LIMITS.callsMax,
  }).endpointsFrom(others);
}
