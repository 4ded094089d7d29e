import type { LogIndex, NodeId, Term } from "../base/ids.ts";
import { invariant } from "../base/invariant.ts";
import type { RoleChange, RoleChangeCause } from "./effects.ts";
import { type Entry, entryBytes, NOOP } from "./entry.ts";
import { Progress } from "./progress/progress.ts";
import { allVoters, quorumVote } from "./quorum/voter-sets.ts";
import { ReadQueue } from "./reads/read-queue.ts";
import { Rounds } from "./reads/rounds.ts";
import { replicateToAll } from "./replication.ts";
import type { LeaderRole, Role } from "./role.ts";
import type { RaftState } from "./state.ts";

/** Adopts a higher term. It is persisted before any dependent message is sent (paper §5.1). */
export function adoptTerm(node: RaftState, term: Term, reason: string): void {
  invariant(term > node.term, () => `adopting term ${term} in term ${node.term}`);
  becomeFollower(node, term, undefined, { code: "higherTerm", reason });
}

/**
 * Becomes a follower of `leaderId`, if known, in `term`. An existing follower keeps its election
 * timer, or else a node that keeps raising the term could block elections forever. Other roles get
 * `electionDeadlineMs`, which is random by default.
 */
export function becomeFollower(
  node: RaftState,
  term: Term,
  leaderId: NodeId | undefined,
  cause: RoleChangeCause,
  electionDeadlineMs = node.drawElectionDeadline(),
): void {
  invariant(term >= node.term, () => `term decreasing from ${node.term} to ${term}`);
  const previous = node.role;
  if (term > node.term) {
    node.term = term;
    node.votedFor = undefined;
    node.saveTermAndVote();
  }
  const keepsTimer = previous.kind === "follower" || previous.kind === "learner";
  node.role = {
    kind: node.mayCampaign ? "follower" : "learner",
    leaderId,
    electionDeadlineMs: keepsTimer ? previous.electionDeadlineMs : electionDeadlineMs,
  };
  if (previous.kind === "leader") leaveLeadership(node, previous);
  refuseForwardedReads(node, leaderId);
  announce(node, cause);
}

/** Records contact with the leader and restarts the election timer (rule: election-stability). */
export function hearLeader(node: RaftState, leaderId: NodeId): void {
  const role = node.role;
  invariant(
    role.kind === "follower" || role.kind === "learner",
    "only a follower or learner can hear from a leader",
  );
  node.leaderHeardMs = node.nowMs;
  node.heardLeader = leaderId;
  role.electionDeadlineMs = node.drawElectionDeadline();
}

/** Starts a pre-vote, so that a node that cannot win does not disrupt the cluster (thesis §9.6). */
export function becomePreCandidate(node: RaftState): void {
  invariant(node.role.kind !== "leader", "a leader cannot campaign");
  invariant(node.mayCampaign, "only a voter can campaign");
  const campaignTerm = (node.term + 1) as Term;
  const reason = whyCampaign(node);
  node.role = {
    kind: "preCandidate",
    campaignTerm,
    votes: new Map([[node.id, true]]),
    electionDeadlineMs: node.drawElectionDeadline(),
  };
  refuseForwardedReads(node, undefined);
  announce(node, { code: "electionTimeout", reason });
  if (quorumVote(node.voters, (id) => (id === node.id ? true : undefined)) === "won") {
    becomeCandidate(node, {
      code: "electionTimeout",
      reason: `${reason}, and this node is the only voter`,
    });
    return;
  }
  for (const peer of allVoters(node.voters)) {
    if (peer === node.id) continue;
    node.post(peer, { kind: "preVote", term: campaignTerm, lastLog: node.log.last });
  }
}

/**
 * Campaigns in the next term. The node's own vote counts like any other once it is durable, and
 * vote requests are sent only after that (paper §5.2).
 */
export function becomeCandidate(node: RaftState, cause: RoleChangeCause): void {
  invariant(node.role.kind !== "leader", "a leader cannot campaign");
  invariant(node.mayCampaign, "only a voter can campaign");
  node.term = (node.term + 1) as Term;
  node.votedFor = node.id;
  node.saveTermAndVote();
  node.role = {
    kind: "candidate",
    votes: new Map(),
    electionDeadlineMs: node.drawElectionDeadline(),
  };
  refuseForwardedReads(node, undefined);
  announce(node, cause);
  const { term } = node;
  const leadershipTransfer = cause.code === "transfer";
  for (const peer of allVoters(node.voters)) {
    if (peer === node.id) continue;
    const message = {
      kind: "requestVote",
      term,
      lastLog: node.log.last,
      leadershipTransfer,
    } as const;
    node.postAfterPersist(peer, message);
  }
}

/**
 * Switches between follower and learner to match the current configuration. A demoted voter
 * abandons its campaign, and a promoted learner waits a full election timeout before campaigning.
 */
export function adaptToMembership(node: RaftState): void {
  const { role, mayCampaign } = node;
  invariant(role.kind !== "leader", "a leader must keep its role until its removal is committed");
  if (role.kind === "preCandidate" || role.kind === "candidate") {
    if (!mayCampaign) becomeFollower(node, node.term, undefined, votingCause(node));
    return;
  }
  const kind = mayCampaign ? "follower" : "learner";
  if (kind === role.kind) return;
  const electionDeadlineMs = node.drawElectionDeadline();
  node.role = { kind, leaderId: role.leaderId, electionDeadlineMs };
  announce(node, votingCause(node));
}

function votingCause({ mayCampaign, configuration }: RaftState): RoleChangeCause {
  const by = `as of entry ${configuration.logId.index}`;
  if (mayCampaign) return { code: "promoted", reason: `became a voter ${by}` };
  return { code: "demoted", reason: `is no longer a voter ${by}` };
}

/** Becomes the leader, then appends a noop and replicates it to all peers (paper §5.2, §8). */
export function becomeLeader(node: RaftState): void {
  invariant(node.role.kind === "candidate", () => `a ${node.role.kind} cannot become the leader`);
  invariant(node.votedFor === node.id, "cannot lead a term after voting for another node");
  const voters = [...node.role.votes].flatMap(([id, granted]) => (granted ? [id] : []));
  const noopIndex = (node.log.lastIndex + 1) as LogIndex;
  const progress = new Map<NodeId, Progress>();
  for (const peer of peersOf(node)) {
    progress.set(peer, new Progress(noopIndex, node.nowMs, node.options));
  }
  const role: LeaderRole = {
    kind: "leader",
    progress,
    departing: new Map(),
    rounds: new Rounds(),
    reads: new ReadQueue(),
    askedAllMs: node.nowMs,
    narrowRound: 0,
    noopIndex,
    nextHeartbeatMs: node.nowMs + node.options.heartbeatIntervalMs,
    uncommittedBytes: uncommittedBytesOf(node),
    transfer: undefined,
    leaseForbidden: false,
    leaseVoidRound: 0,
  };
  node.role = role;
  announce(node, { code: "elected", reason: `elected by a majority: ${listed(voters)}` });
  const entries = firstEntries(node, noopIndex);
  node.append(entries);
  for (const entry of entries) role.uncommittedBytes += entryBytes(entry);
  role.rounds.begin(node.nowMs); // the requests that carry the noop are the first round
  replicateToAll(node, role);
}

function firstEntries(node: RaftState, index: LogIndex): readonly Entry[] {
  const { term } = node;
  const entries: Entry[] = [{ index, term, payload: NOOP }];
  for (const command of [node.firstCommandOf({ term, index }), node.openingCommand?.()]) {
    if (command === undefined) continue;
    const next = (index + entries.length) as LogIndex;
    entries.push({ index: next, term, payload: { kind: "command", command } });
  }
  return entries;
}

/** All other members of the current configuration: voters of both halves, and learners. */
export function peersOf(node: RaftState): readonly NodeId[] {
  const ids = new Set([...node.followed.members.map((m) => m.id), ...allVoters(node.voters)]);
  ids.delete(node.id);
  return [...ids].sort((a, b) => a - b);
}

/** The size of entries not yet passed to the driver. Committing them subtracts exactly this. */
function uncommittedBytesOf(node: RaftState): number {
  const from = (node.handedToApply + 1) as LogIndex;
  const to = (node.log.lastIndex + 1) as LogIndex;
  const entries = node.log.slice(from, to, Number.POSITIVE_INFINITY);
  invariant(entries !== undefined, "uncommitted entries were evicted");
  return entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
}

/**
 * Fails all requests that need a leader, and clears leader stickiness so that this node can vote.
 */
function leaveLeadership(node: RaftState, left: LeaderRole): void {
  node.leaderHeardMs = Number.NEGATIVE_INFINITY;
  node.heardLeader = undefined;
  for (const origin of left.reads.takeAll()) {
    if (origin.kind === "local") {
      node.refuse(
        origin.requestId,
        "LEADER_CHANGED",
        "leadership ended before the read was served",
      );
    } else {
      const answer = { term: node.term, id: origin.id, index: undefined };
      node.post(origin.from, { kind: "readIndexResponse", ...answer });
    }
  }
  const { transfer } = left;
  if (transfer?.requestId === undefined) return;
  if (transfer.sent) node.transferAwaited = transfer;
  else
    node.refuse(
      transfer.requestId,
      "LEADER_CHANGED",
      "leadership ended before the transfer completed",
    );
}

/** Fails reads forwarded to a different leader, since the new one will not respond to them. */
function refuseForwardedReads(node: RaftState, leaderId: NodeId | undefined): void {
  for (const read of node.forwardedReads.takeOthers(leaderId)) {
    node.refuse(
      read.requestId,
      "LEADER_CHANGED",
      "the leader changed before it responded to the read",
    );
  }
}

/** Explains a campaign: the time without a leader, and which voters ignored the last campaign. */
function whyCampaign({ id, nowMs, leaderHeardMs, role, voters }: RaftState): string {
  const silentMs = Math.round(nowMs - leaderHeardMs);
  const silence = Number.isFinite(silentMs)
    ? `no contact with a leader for ${silentMs} ms`
    : "no leader is known";
  if (role.kind !== "preCandidate" && role.kind !== "candidate") return silence;
  const missing = allVoters(voters).filter((voter) => voter !== id && !role.votes.has(voter));
  return missing.length === 0 ? silence : `${silence}, and no response from ${listed(missing)}`;
}

/** Formats node ids as a sorted list for messages. */
export function listed(ids: readonly NodeId[]): string {
  return [...ids].sort((a, b) => a - b).join(", ");
}

function announce(node: RaftState, { code, reason }: RoleChangeCause): void {
  const role: Role = node.role;
  const change: RoleChange = {
    role: role.kind,
    term: node.term,
    leaderId: node.leaderId,
    code,
    reason,
  };
  node.outbox.roleChange = change;
}
