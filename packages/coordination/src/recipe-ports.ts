import { AbstractKvClient } from "@d-engine/client/internal";
import type { Clock } from "@d-engine/core";
import type { CoordinationClient } from "./coordination-client.js";

/** The dependencies of a coordination recipe. */
export interface RecipePorts {
  readonly client: CoordinationClient;
  readonly clock: Clock;
}

/** Uses the client's clock, so that locks and the client's leases agree on the time. */
export function portsOf(client: CoordinationClient): RecipePorts {
  return { client, clock: AbstractKvClient.clockOf(client) };
}
