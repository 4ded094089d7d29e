import { sleep } from "../../base/timing/sleep.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { portsOf, scopeOf } from "../recipe-ports.ts";

const pollMs = 50;

/**
 * Waits while the client's engine has not had a leader since it started. Machines come up in any order,
 * and a call at the start of a program must not fail on the first of them. A call with a `timeoutMs`
 * waits by itself. Returns `undefined` if there is nothing to wait for.
 */
export function firstMajority(
  client: CoordinationClient,
  { signal, timeoutMs }: CallOptions,
): Promise<void> | undefined {
  const scope = scopeOf(client);
  const isStarting = () => scope?.clusterState?.() === "starting" && !scope.stopReason;
  if (timeoutMs !== undefined || !isStarting()) return undefined;
  return (async () => {
    while (isStarting()) await sleep(portsOf(client).clock, pollMs, { signal });
  })();
}
