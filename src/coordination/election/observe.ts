import { isOptions, isSignal } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { EarlyStream } from "../promised/early-stream.ts";
import { gateOf } from "../promised/start-gate.ts";
import { recipeChecks } from "../recipe-checks.ts";
import { portsOf } from "../recipe-ports.ts";
import { electionKeys } from "./elect.ts";
import { type Leader, LeaderObservation, type ObserveOptions } from "./leader-observation.ts";

const checkObserve = declareCall("observe", {
  ...recipeChecks,
  options: isOptions<ObserveOptions>({ signal: isSignal }),
});

/**
 * Yields the current leader of the election `name`, and then each new leader or value. Yields
 * `undefined` while there is no leader. If several changes happen before you request the next
 * result, you get only the latest. The iterator survives lost connections and never yields an older
 * state after a newer one. Uses one watch.
 *
 * @example
 * for await (const leader of observe(client, "reports", { signal })) {
 *   if (leader !== undefined) connectTo(new TextDecoder().decode(leader.value));
 * }
 * @throws EngineError `INVALID_REQUEST` if the name is invalid
 */
export function observe(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  options: ObserveOptions = {},
): AsyncIterableIterator<Leader | undefined, undefined> {
  checkObserve({ client, name, options });
  const { queue } = electionKeys(name);
  const open = (given: CoordinationClient) => new LeaderObservation(portsOf(given), queue, options);
  return "then" in client ? new EarlyStream(gateOf(client), options.signal, open) : open(client);
}
