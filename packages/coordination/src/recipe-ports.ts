import { AbstractKvClient } from "@d-engine/client/internal";
import type { Clock } from "@d-engine/core";
import type { CoordinationClient } from "./coordination-client.js";

/** A recipe's dependencies. */
export interface RecipePorts {
  readonly client: CoordinationClient;
  readonly clock: Clock;
}

/** Recipes use their client's clock, as the client's leases do. */
export function portsOf(client: CoordinationClient): RecipePorts {
  return { client, clock: AbstractKvClient.clockOf(client) };
}
