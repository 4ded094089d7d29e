import { isEngineError } from "../../base/errors.ts";
import type { ConnectOptions } from "../../client/connections/connect-options.ts";
import { memberToken } from "../../client/connections/credentials.ts";
import { connectLazily } from "../../client/remote/connect.ts";
import type { RemoteClient } from "../../client/remote/remote-client.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { ForwardingClient } from "../node/clients/forwarding-client.ts";
import { LeaderLink, peerAddresses } from "../node/clients/leader-link.ts";
import { QUEUE_LIMITS } from "../node/kv-node/backpressure-queue.ts";
import type { KvNode } from "../node/kv-node/kv-node.ts";
import type { LocalNode } from "../node/kv-node/local-node.ts";
import { ProgramToken } from "./auth/program-token.ts";
import type { NodeSecurity } from "./security/node-security.ts";

type Security = Pick<NodeSecurity, "clientTls">;

/** Creates a client for a node in this process. Leader-only calls are forwarded to the leader. */
export function nodeClient(node: KvNode, security: Security, timeoutMs: number): ForwardingClient {
  const connectPeers = (): RemoteClient => sharedPeersOf(node, security);
  return new ForwardingClient({
    node,
    clock: nodeClock,
    timeoutMs,
    connectPeers,
    sharesPeers: true,
  });
}

const peerClients = new WeakMap<KvNode, RemoteClient>();

/** All clients of a node forward through one set of connections, which closes with the node. */
export function sharedPeersOf(node: KvNode, security: Security): RemoteClient {
  const known = peerClients.get(node);
  if (known !== undefined) return known;
  const options = { ...peerOptions(node, security), callsInFlightMax: QUEUE_LIMITS.callsMax };
  const peers = peerClient(node, options);
  peerClients.set(node, peers);
  void node.driver.closed.then(() => peers.close());
  return peers;
}

/**
 * Creates the link that forwards changes to members or users. It forwards only on `NOT_LEADER`,
 * because the other refusals of such calls come from the leader itself. `token` replaces the
 * embedding program's own.
 */
export function adminLink<Peers extends { close(): Promise<void> }>(
  node: LocalNode,
  security: Security,
  timeoutMs: number,
  connect: (addresses: () => readonly string[], options: ConnectOptions) => Peers,
  token?: () => string | undefined,
): LeaderLink<Peers> {
  const options = () => ({ ...peerOptions(node, security), timeoutMs, ...(token && { token }) });
  return new LeaderLink({
    node,
    clock: nodeClock,
    timeoutMs,
    connect: () => connect(() => peerAddresses(node), options()),
    isRefusal: (error) => isEngineError(error, "NOT_LEADER"),
  });
}

/** Creates the link that forwards the writes of a remote caller, who has `token` or is anonymous. */
export function callerLink(
  node: LocalNode,
  security: Security,
  timeoutMs: number,
  token: string | undefined,
): LeaderLink<RemoteClient> {
  const connect = () => peerClient(node, { ...peerOptions(node, security), token });
  return new LeaderLink({ node, clock: nodeClock, timeoutMs, connect });
}

function peerClient(node: LocalNode, options: ConnectOptions): RemoteClient {
  const addresses = () => peerAddresses(node);
  return connectLazily(addresses(), options).endpointsFrom(addresses);
}

/** A peer's address may since belong to another cluster, so every call names this one. */
export function peerOptions(node: LocalNode, { clientTls: tls }: Security): ConnectOptions {
  const token = new ProgramToken(node);
  return { clusterId: node.identity.clusterId, token: memberToken(() => token.current()), tls };
}
