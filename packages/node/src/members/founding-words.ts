/** What operators are told while a cluster is founded, each with its way out. */
import type { Member, NodeId } from "@d-engine/core";
import { shortInstanceId } from "./instance-mask.js";
import type { Introduction } from "./introduction.js";

const wayOut = "list the members that are gone for good in found_without";
const onlyIfNew =
  "Use found_without only if this cluster has never had data: otherwise it founds a second, empty cluster. " +
  "If the cluster runs on other machines by now, delete this empty data directory and start with join instead";
const correctedSince =
  "If initial_cluster or cluster_token were corrected since this node was first started, delete its data " +
  "directory, which is empty, as they count when it is made";

export const ASKS_AGAIN =
  "this node stops, and asks to take the place of its lost directory when it is started again";
export const JOINS_AGAIN = "it stops, and joins the cluster when it is started again";

/** Why a directory is refused whose node is known as another. */
export function replaced({ nodeId: id, instanceId }: Introduction, known = ""): string {
  return (
    `node ${id} is known as instance ${shortInstanceId(known)}, not ${instanceId}: its data directory was lost or replaced; run ` +
    `"d-engine member replace ${id}", then start it again`
  );
}

/** Why a node is refused that is no member. */
export function notAdded(id: NodeId): string {
  return (
    `node ${id} was removed from the cluster and not added again: run "d-engine member replace ${id} HOST:PORT", ` +
    "then start it again"
  );
}

/** Why the first leader takes no command yet. */
export function notAllMet(unmet: readonly Member[]): string {
  const listed = unmet.map(({ id, address }) => `node ${id} (${address})`).join(", ");
  return `the cluster is being founded, and its leader has not met ${listed} yet: start what is missing, or ${wayOut}`;
}

/** Why an empty node takes no part yet. `missing` says what keeps each member from having answered. */
export function waitingFor(
  members: readonly Member[],
  missing: ReadonlyMap<NodeId, string>,
  hasMetStrangers: boolean,
): string {
  const reasons = members
    .filter(({ id }) => missing.has(id))
    .map(({ id, address }) => `node ${id} (${address}): ${missing.get(id)}`);
  return (
    "this node is empty and waits, as a cluster is founded when all of its first members have said " +
    `that they are new; ${reasons.join("; ")}. Start what is missing, or ${wayOut}. ${onlyIfNew}` +
    (hasMetStrangers ? `. ${correctedSince}` : "")
  );
}
