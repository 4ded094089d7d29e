import { isSocket } from "../../wire/rpc/endpoints.ts";
import { setQuietTimer } from "../api/system-clock.ts";
import {
  type ConnectOptions,
  type ResolvedConnectOptions,
  resolveConnectOptions,
} from "../connections/connect-options.ts";
import { clusterPorts } from "../connections/default-ports.ts";
import { NodeConnections } from "../connections/node-connections.ts";
import type { FollowerPorts } from "../routing/member-follower.ts";
import { errorOfFailure } from "../routing/retrying-caller.ts";
import type { ClientPorts } from "./remote-backend.ts";
import { RemoteClient } from "./remote-client.ts";

/**
 * Connects to a cluster. Pass one or more nodes as `host:port` or `http://host:port`; the client
 * discovers the other members, and follows them as they change, even while it is idle. Resolves once a leader has responded.
 *
 * Rejects with `INVALID_ADDRESS` or `INVALID_REQUEST` for invalid arguments, `CLUSTER_UNAVAILABLE`
 * if no leader is found within `readyTimeoutMs`, `UNAUTHENTICATED` for a wrong user, password or
 * token, and `signal.reason` if aborted.
 *
 * @example
 * await using client = await connect(["127.0.0.1:9081"]);
 * await client.put("greeting", "hello");
 * console.log(await client.getString("greeting"));
 */
export async function connect(
  endpoints: readonly string[],
  options: ConnectOptions = {},
): Promise<RemoteClient> {
  const resolved = resolveConnectOptions(endpoints, options);
  // Fail fast on a broken token function instead of retrying every node until the timeout.
  if (resolved.credentials?.token === undefined && resolved.credentials?.unusable !== undefined) {
    throw errorOfFailure(resolved.credentials.unusable, "read");
  }
  const ports = networkPorts(resolved);
  const client = await connectOver(ports, endpoints, options);
  // Report a wrong password now, not on the first call. Ignore nodes that are unreachable or do not
  // support auth.
  const failure = await ports.transport.authenticate(resolved.readyTimeoutMs);
  if (failure?.kind !== "refused" || failure.code === "UNIMPLEMENTED") return client;
  await client.close();
  throw errorOfFailure(failure, "read");
}

/**
 * Like `connect`, but returns immediately and does not contact the cluster until the first call.
 *
 * @throws EngineError `INVALID_ADDRESS` or `INVALID_REQUEST` for invalid arguments
 */
export function connectLazily(
  endpoints: readonly string[],
  options: ConnectOptions = {},
): RemoteClient {
  const ports = networkPorts(resolveConnectOptions(endpoints, options));
  return connectLazilyOver(ports, endpoints, options);
}

/** Returns the production dependencies of a client. */
function networkPorts(
  options: ResolvedConnectOptions,
): ClientPorts & { transport: NodeConnections } {
  let listener: (() => void) | undefined;
  const ports = clusterPorts({ ...options, onMembersChanged: () => listener?.() });
  const transport = new NodeConnections(options, ports);
  // A client of a local socket calls no other address.
  if (isSocket(options.endpoints[0] ?? "")) return { transport, ...ports };
  const following: FollowerPorts = {
    setTimer: setQuietTimer,
    onMembersChanged: (given) => {
      listener = given;
    },
  };
  return { transport, ...ports, following };
}

/**
 * Like `connectLazily`, with a custom transport and clock. The client owns the transport.
 * @internal
 */
export function connectLazilyOver(
  ports: ClientPorts,
  endpoints: readonly string[],
  options: ConnectOptions = {},
): RemoteClient {
  return new RemoteClient(resolveConnectOptions(endpoints, options), ports);
}

/**
 * Like `connect`, with a custom transport and clock. The client owns and closes the transport.
 * @internal
 */
export async function connectOver(
  ports: ClientPorts,
  endpoints: readonly string[],
  options: ConnectOptions = {},
): Promise<RemoteClient> {
  const client = connectLazilyOver(ports, endpoints, options);
  try {
    await client.refresh(options.signal === undefined ? {} : { signal: options.signal });
    return client;
  } catch (error) {
    await client.close();
    throw error;
  }
}
