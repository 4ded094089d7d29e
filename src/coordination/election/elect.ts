import { type FieldChecks, isBytes, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { Bytes } from "../../client/api/client-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { ACQUIRE_CHECKS, type AcquireOptions, acquire } from "../lock/acquire.ts";
import { gateOf } from "../promised/start-gate.ts";
import { QueueKeys } from "../queue/queue-keys.ts";
import { recipeChecks } from "../recipe-checks.ts";
import { HeldLeadership, type Leadership } from "./leadership.ts";

/** Options for `elect`. */
export interface ElectOptions extends AcquireOptions {
  /**
   * The value that `observe` reports while this candidate leads, such as its address. Change it
   * with `proclaim`.
   * @defaultValue an empty value
   */
  readonly value?: Bytes;
}

export const ELECT_CHECKS: FieldChecks<ElectOptions> = { ...ACQUIRE_CHECKS, value: isBytes };
const checkElect = declareCall("elect", {
  ...recipeChecks,
  options: isOptions<ElectOptions>(ELECT_CHECKS),
});

/**
 * Joins the election `name` and resolves when this process becomes the leader. Candidates lead in
 * the order they joined. Resign with `await using` or `resign`. See `Held` for what happens if this
 * process freezes.
 *
 * @example
 * await using leadership = await elect(client, "reports", { value: "10.0.0.7:8080" });
 * await writeReports({ signal: leadership.signal, fencingToken: leadership.token });
 * @throws EngineError `WAIT_TIMEOUT`, or the error with which the cluster rejects the request
 */
export async function elect(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  options: ElectOptions = {},
): Promise<Leadership> {
  checkElect({ client, name, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => elect(given, name, left));
  return await campaign(client, name, options);
}

/** Like `elect`, without argument checks. Used by other coordination recipes. */
export async function campaign(
  client: CoordinationClient,
  name: string,
  options: ElectOptions,
): Promise<HeldLeadership> {
  const { value = "" } = options;
  const keys = electionKeys(name);
  return new HeldLeadership(await acquire({ client, name, keys, value, mode: "wait", options }));
}

/** Returns the keys of the candidate queue. The first candidate leads. */
export function electionKeys(name: string): QueueKeys {
  return new QueueKeys("election", name, 1);
}
