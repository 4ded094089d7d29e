import type { Clock } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import type { NodeChannel } from "../../wire/rpc/call-types.ts";
import type { RequestLimits } from "./request-limits.ts";

/**
 * The network, clock and randomness used by connections. The simulator replaces them all.
 * @internal
 */
export interface ConnectionPorts {
  /** Creates a channel to the node at `address` (`host:port`). The channel connects lazily. */
  readonly openChannel: (address: string) => NodeChannel;
  /** Returns the id of the cluster that the channels are pinned to, once it is known. */
  readonly clusterId?: () => string | undefined;
  readonly clock: Clock;
  readonly random: Random;
  /** @defaultValue limits that fit the default settings of common proxies */
  readonly requestLimits?: RequestLimits;
}
