/** Advice for operators, used in the bootstrap messages below. */

import type { NodeId } from "../../../base/ids.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import { shortInstanceId } from "./instance-mask.ts";
import type { Introduction } from "./introduction.ts";
import { RESCUE_ADVICE } from "./rescue-advice.ts";

const advice = "list permanently lost members in found_without";
const onlyIfNew =
  "Use found_without only if this cluster has never had data, because it would otherwise " +
  "bootstrap a second, empty cluster. If the cluster was rescued or has moved, delete " +
  "this empty data directory and start with join instead";
const otherCluster =
  "To add this node to that cluster, start it with join and another data directory. A corrected " +
  "initial_cluster or cluster_token also needs another directory";

export const ASKS_AGAIN =
  "this node is stopping, and will ask to replace its lost directory when it is started again";
export const JOINS_AGAIN = "it is stopping, and will join the cluster when it is started again";

/** The refusal message for a data directory whose node ID belongs to another instance. */
export function replaced({ nodeId: id, instanceId }: Introduction, known = ""): string {
  return (
    `node ${id} is known as instance ${shortInstanceId(known)}, not ${instanceId}: its data directory was lost or replaced; run ` +
    `"d-engine member replace ${id}", then start it again`
  );
}

/** The refusal message for a node that is not a member. */
export function notAdded(id: NodeId): string {
  return (
    `node ${id} was removed from the cluster and not added again: run "d-engine member replace ${id} HOST:PORT", ` +
    "then start it again"
  );
}

/** Explains why the first leader does not accept writes yet. */
export function notAllRecorded(unrecorded: readonly Member[]): string {
  const listed = unrecorded.map(({ id, address }) => `node ${id} (${address})`).join(", ");
  return `the cluster is bootstrapping, and its leader has not heard from ${listed} yet: start the missing members, or ${advice}`;
}

/** Explains why an empty node is waiting. `missing` has a reason for each unconfirmed member. */
export function waitingFor(
  members: readonly Member[],
  missing: ReadonlyMap<NodeId, string>,
  sawForeignCluster: boolean,
): string {
  const reasons = members
    .filter(({ id }) => missing.has(id))
    .map(({ id, address }) => `node ${id} (${address}): ${missing.get(id)}`);
  // That node may have the only copy of the data, so neither a bootstrap nor a rescue would help.
  if (sawForeignCluster)
    return `this node is empty and is waiting; ${reasons.join("; ")}. ${otherCluster}`;
  return (
    "this node is empty and is waiting for all initial members to confirm that they are new; " +
    `${reasons.join("; ")}. Start the missing members, or ${advice}. ${onlyIfNew}` +
    `. ${RESCUE_ADVICE}`
  );
}
