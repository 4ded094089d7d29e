import type { Clock, Random } from "@d-engine/core";
import type { NodeChannel } from "@d-engine/rpc";
import type { RequestLimits } from "./request-limits.js";

/**
 * The surroundings of whatever connects to nodes; replaced as a whole in simulation.
 * @internal
 */
export interface ConnectionPorts {
  /** A way to the node at `address`, `host:port`. It connects when it is first needed. */
  readonly openChannel: (address: string) => NodeChannel;
  readonly clock: Clock;
  readonly random: Random;
  /** @defaultValue limits that fit the default settings of common proxies */
  readonly requestLimits?: RequestLimits;
}
