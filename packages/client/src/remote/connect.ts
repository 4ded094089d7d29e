import { type ConnectOptions, resolveConnectOptions } from "../connections/connect-options.js";
import { clusterPorts } from "../connections/default-ports.js";
import { NodeConnections } from "../connections/node-connections.js";
import { errorOfFailure } from "../routing/retrying-caller.js";
import { type ClientPorts, RemoteClient } from "./remote-client.js";

/**
 * Connects to a cluster. Give one or more nodes as `host:port` or `http://host:port`; the client
 * finds the other members by itself. Resolves when a leader has answered.
 *
 * Rejects with `INVALID_ADDRESS` or `INVALID_REQUEST` for arguments that are not valid, with
 * `CLUSTER_UNAVAILABLE` if no leader was found within `readyTimeoutMs`, with `UNAUTHENTICATED` for
 * a wrong user, password or token, and with `signal.reason` if you abort it.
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
  // What cannot be used now is told at once, and not by each node until time is up.
  if (resolved.credentials?.token === undefined && resolved.credentials?.unusable !== undefined) {
    throw errorOfFailure(resolved.credentials.unusable, "read");
  }
  const ports = clusterPorts(resolved);
  const transport = new NodeConnections(resolved, ports);
  const client = await connectOver({ transport, ...ports }, endpoints, options);
  // A wrong password is told here and not by the first call. Who cannot say goes on without.
  const failure = await transport.authenticate(resolved.readyTimeoutMs);
  if (failure?.kind !== "refused" || failure.code === "UNIMPLEMENTED") return client;
  await client.close();
  throw errorOfFailure(failure, "read");
}

/**
 * A client of a cluster whose members are known already: nothing is asked before the first call.
 *
 * @throws EngineError `INVALID_ADDRESS` or `INVALID_REQUEST` for arguments that cannot be used
 */
export function connectLazily(
  endpoints: readonly string[],
  options: ConnectOptions = {},
): RemoteClient {
  const resolved = resolveConnectOptions(endpoints, options);
  const ports = clusterPorts(resolved);
  const transport = new NodeConnections(resolved, ports);
  return connectLazilyOver({ transport, ...ports }, endpoints, options);
}

/**
 * `connectLazily` over ports of the caller's choice. The client owns the transport.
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
 * `connect` over ports of the caller's choice. The client owns the transport and closes it.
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
