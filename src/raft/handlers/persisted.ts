import type { BatchId } from "../../base/ids.ts";
import { advanceMembership } from "../membership/lead-membership.ts";
import { commitByCount } from "../replication.ts";
import type { RaftState } from "../state.ts";
import { confirmReads, unparkReads } from "./read.ts";
import { countVote } from "./vote-responses.ts";

/** All batches up to `batch` are durable, so our own vote and entries count toward a quorum. */
export function onPersisted(node: RaftState, batch: BatchId): void {
  node.durability.persisted(batch);
  node.evictApplied();
  while (node.promisesPending.length > 0 && node.promisesPending[0]!.batch <= batch) {
    node.persistedTimeoutMs = node.promisesPending.shift()!.minElectionTimeoutMs;
  }
  const { role } = node;
  if (role.kind === "candidate") {
    if (node.termDurable && !role.votes.has(node.id)) countVote(node, node.id, true);
  } else if (role.kind === "leader" && commitByCount(node, role)) {
    unparkReads(node, role);
    confirmReads(node, role);
    advanceMembership(node, role);
  }
}
