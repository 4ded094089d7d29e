import type { NodeChannel } from "@d-engine/rpc";
import { isSocket } from "@d-engine/rpc";
import { type ChannelOptions, Http2Channel, socketPlace } from "@d-engine/rpc/http2";
import { systemClock, systemRandom } from "../api/system-clock.js";
import type { ConnectionPorts } from "./connection-ports.js";
import { withinCluster } from "./known-cluster.js";
import { throughReached } from "./reached-nodes.js";
import { NO_LIMITS } from "./request-limits.js";

/**
 * A way to the node at `address`, which connects when it is first needed.
 * @internal
 */
export function nodeChannel(address: string, options: ChannelOptions): NodeChannel {
  return new Http2Channel(address, options);
}

/** The surroundings of a client in production: connections over gRPC, and the time of this process. */
export function grpcPorts(options: ChannelOptions): ConnectionPorts {
  return {
    openChannel: (address) => nodeChannel(address, options),
    clock: systemClock,
    random: systemRandom,
  };
}

/** The same for a client of one cluster: the one that it is given, or that of the first node that answers. */
export function clusterPorts(
  options: ChannelOptions & {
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
  { answerBytesMax, placeOf = socketPlace }: ChannelOptions,
): ConnectionPorts {
  const options = { answerBytesMax, reconnectMaxMs, placeOf };
  return {
    ...grpcPorts(options),
    openChannel: () => nodeChannel(socket, options),
    requestLimits: NO_LIMITS,
  };
}

/** On the same machine an attempt costs next to nothing, and another process takes over in a moment. */
const reconnectMaxMs = 20;
