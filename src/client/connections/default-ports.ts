import type { NodeChannel } from "../../wire/rpc/call-types.ts";
import { type ChannelOptions, Http2Channel } from "../../wire/rpc/client/http2-channel.ts";
import { socketPlace } from "../../wire/rpc/client/socket-place.ts";
import { isSocket } from "../../wire/rpc/endpoints.ts";
import { systemClock, systemRandom } from "../api/system-clock.ts";
import type { ConnectionPorts } from "./connection-ports.ts";
import { withinCluster } from "./known-cluster.ts";
import { withRelays } from "./relaying-channel.ts";
import { NO_LIMITS } from "./request-limits.ts";

/** Creates a lazily connecting channel to the node at `address`. @internal */
export function nodeChannel(address: string, options: ChannelOptions): NodeChannel {
  return new Http2Channel(address, options);
}

/** Production dependencies of a client: gRPC channels and the system clock. */
export function grpcPorts(options: ChannelOptions): ConnectionPorts {
  return {
    openChannel: (address) => nodeChannel(address, options),
    clock: systemClock,
    random: systemRandom,
  };
}

/** Like `grpcPorts`, but pinned to the given cluster, or to the first one that responds. */
export function clusterPorts(
  options: ChannelOptions & {
    readonly clusterId?: string | undefined;
    readonly endpoints?: readonly string[];
  },
): ConnectionPorts {
  const [first = ""] = options.endpoints ?? [];
  const ports = isSocket(first) ? socketPorts(first, options) : withRelays(grpcPorts(options));
  return withinCluster(ports, options.clusterId);
}

/**
 * Dependencies of a client that uses a local socket (`unix:PATH`). All calls go to the node that
 * listens on the socket, which forwards them as needed.
 * @internal
 */
export function socketPorts(
  socket: string,
  { answerBytesMax, placeOf = socketPlace }: ChannelOptions,
): ConnectionPorts {
  const options = { answerBytesMax, reconnectMaxMs, placeOf };
  return {
    ...grpcPorts(options),
    openChannel: () => nodeChannel(socket, options),
    requestLimits: NO_LIMITS,
  };
}

/** Retry quickly: local connects are cheap, and another process takes over almost immediately. */
const reconnectMaxMs = 20;
