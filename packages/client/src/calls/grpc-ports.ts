import { isSocket } from "../endpoints.js";
import { systemClock, systemRandom } from "../internal/system-clock.js";
import type { NodeChannel } from "./call-types.js";
import type { ConnectionPorts } from "./connection-ports.js";
import { GrpcChannel, type GrpcChannelOptions } from "./grpc-channel.js";
import { Http2Channel } from "./http2-channel.js";
import { withinCluster } from "./known-cluster.js";
import { throughReached } from "./reached-nodes.js";
import { NO_LIMITS } from "./request-limits.js";
import { socketPlace } from "./socket-place.js";

/**
 * A way to the node at `address`, which connects when it is first needed.
 * @internal
 */
export function nodeChannel(address: string, options: GrpcChannelOptions): NodeChannel {
  return options.grpcFraming === "library"
    ? new GrpcChannel(address, options)
    : new Http2Channel(address, options);
}

/** The surroundings of a client in production: connections over gRPC, and the time of this process. */
export function grpcPorts(options: GrpcChannelOptions): ConnectionPorts {
  return {
    openChannel: (address) => nodeChannel(address, options),
    clock: systemClock,
    random: systemRandom,
  };
}

/** The same for a client of one cluster: the one that it is given, or that of the first node that answers. */
export function clusterPorts(
  options: GrpcChannelOptions & {
    readonly clusterId?: string | undefined;
    readonly endpoints?: readonly string[];
  },
): ConnectionPorts {
  const [first = ""] = options.endpoints ?? [];
  const ports = isSocket(first) ? socketPorts(first, options) : throughReached(grpcPorts(options));
  return withinCluster(ports, options.clusterId);
}

/**
 * Those of a client of the engine behind a socket (`unix:PATH`). Whichever node is meant, that one passes
 * on what is another's to do.
 * @internal
 */
export function socketPorts(
  socket: string,
  { answerBytesMax, grpcFraming, placeOf = socketPlace }: GrpcChannelOptions,
): ConnectionPorts {
  const options = { answerBytesMax, grpcFraming, reconnectMaxMs, placeOf };
  return {
    ...grpcPorts(options),
    openChannel: () => nodeChannel(socket, options),
    requestLimits: NO_LIMITS,
  };
}

/** On the same machine an attempt costs next to nothing, and another process takes over in a moment. */
const reconnectMaxMs = 20;
