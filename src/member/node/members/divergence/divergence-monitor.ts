import { EngineError } from "../../../../base/errors.ts";
import type { NodeId } from "../../../../base/ids.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { DivergenceReport } from "../../../../client/api/admin/cluster-admin.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import { allVoters, quorumVote, voterSetsOf } from "../../../../raft/quorum/voter-sets.ts";
import { FEATURE_LEVEL } from "../../kv-node/feature-gate.ts";
import { conflictingTerm, type LogSummary } from "./log-summary.ts";
import type { StateHash } from "./state-hasher.ts";
import { judge, type Verdict } from "./verdict.ts";

/** The facts that a member reports about its data. */
export interface DataReport {
  readonly nodeId: NodeId;
  readonly instanceId: string;
  readonly featureLevel?: number | undefined;
  readonly log?: LogSummary | undefined;
  readonly stateHash?: StateHash | undefined;
}

export interface DivergenceMonitorSetup {
  readonly self: NodeId;
  readonly configuration: () => MembershipConfiguration;
  /** Returns the instance that is recorded for a member. */
  readonly instanceOf: (id: NodeId) => string | undefined;
  readonly ownLog: () => LogSummary;
  readonly ownHash: () => StateHash | undefined;
  /** Called when a majority has other data than this node. */
  readonly onOutvoted: (reason: string) => void;
  readonly logger: Logger;
}

/**
 * Compares this node's log and state with the reports of the other members, and decides by majority
 * which members may keep serving (rule: divergence).
 */
export class DivergenceMonitor {
  /** Set while some member differs from this node. */
  alarm: DivergenceReport | undefined;
  /** The error for clients while the alarm is undecided. */
  dispute: EngineError | undefined;
  /** How often a member was found to differ. */
  found = 0;
  readonly #setup: DivergenceMonitorSetup;
  /** The latest report of each member, kept while it is down. */
  readonly #reports = new Map<NodeId, DataReport>();
  #otherLogs: readonly NodeId[] = [];
  /** Members whose state differed at the last check that both sides finished. */
  readonly #otherStates = new Set<NodeId>();
  #isStateUndecided = false;

  constructor(setup: DivergenceMonitorSetup) {
    this.#setup = setup;
  }

  /** Whether only another state check can clear the alarm. */
  get needsCheck(): boolean {
    return this.#otherStates.size > 0;
  }

  /** Whether Raft must ignore this member, because its check of terms would miss the conflict. */
  hasOtherLog(id: NodeId): boolean {
    return this.#otherLogs.includes(id);
  }

  logOf(id: NodeId): LogSummary | undefined {
    return this.#reports.get(id)?.log;
  }

  /** Whether the member last ran a version whose hashes cannot be compared with this node's. */
  hasOtherVersion(id: NodeId): boolean {
    const report = this.#reports.get(id);
    return report !== undefined && report.featureLevel !== FEATURE_LEVEL;
  }

  hashOf(id: NodeId): StateHash | undefined {
    return id === this.#setup.self ? this.#setup.ownHash() : this.#reports.get(id)?.stateHash;
  }

  /** Takes the report of a verified peer. Returns the reason to refuse it, if its log conflicts. */
  heard({ nodeId, instanceId, featureLevel, log, stateHash }: DataReport): string | undefined {
    const before = this.#reports.get(nodeId);
    const isSame = before?.instanceId === instanceId && before.featureLevel === featureLevel;
    if (!isSame || log === undefined) this.#forget(nodeId);
    const latest = stateHash ?? this.#reports.get(nodeId)?.stateHash;
    this.#reports.set(nodeId, { nodeId, instanceId, featureLevel, log, stateHash: latest });
    this.review();
    const term = log && conflictingTerm(this.#setup.ownLog(), log);
    if (term === undefined) return undefined;
    return `the logs of node ${this.#setup.self} and node ${nodeId} differ from term ${term} on`;
  }

  /** Call after this node's log, hash or membership may have changed. */
  review(): void {
    const { self, configuration, instanceOf, onOutvoted } = this.#setup;
    const current = configuration();
    for (const { nodeId, instanceId } of [...this.#reports.values()]) {
      const isMember = current.members.some(({ id }) => id === nodeId);
      if (!isMember || (instanceOf(nodeId) ?? instanceId) !== instanceId) this.#forget(nodeId);
    }
    const voters = voterSetsOf(current);
    const isQuorum = (members: readonly NodeId[]): boolean =>
      quorumVote(voters, (id) => members.includes(id)) === "won";
    const logs = judge({ self, isQuorum, data: this.#logs(), differ: logsDiffer });
    this.#otherLogs = logs.differing;
    const states = this.#judgeStates(isQuorum);
    if (logs.verdict === "outvoted") onOutvoted(outvoted("log", logs.differing));
    else if (states === "outvoted") onOutvoted(outvoted("state", [...this.#otherStates]));
    else if (logs.verdict === "undecided") this.#raise(true, (ids) => undecided(self, ids));
    else if (!this.#isStateUndecided) this.#raise(false, upheld);
    else this.#raiseUndecidedState(allVoters(voters));
  }

  #logs(): ReadonlyMap<NodeId, LogSummary> {
    const { self, ownLog } = this.#setup;
    const logs = new Map([[self, ownLog()]]);
    for (const { nodeId, log } of this.#reports.values()) if (log) logs.set(nodeId, log);
    return logs;
  }

  /** A disagreement lasts until a later check settles it, even if its witness has gone down. */
  #judgeStates(isQuorum: (members: readonly NodeId[]) => boolean): Verdict {
    const { self, ownHash } = this.#setup;
    const own = ownHash();
    if (own === undefined) return "agreed";
    const data = new Map([[self, own.hash]]);
    for (const { nodeId, stateHash: other } of this.#reports.values()) {
      if (other?.index !== own.index || other.format !== own.format) continue;
      data.set(nodeId, other.hash);
      if (other.hash === own.hash) this.#otherStates.delete(nodeId);
      else this.#otherStates.add(nodeId);
    }
    const { verdict } = judge({ self, isQuorum, data, differ: (a, b) => a !== b });
    const agreeing = [...data.keys()].filter((id) => data.get(id) === own.hash);
    if (this.#otherStates.size === 0 || isQuorum(agreeing)) this.#isStateUndecided = false;
    else if (verdict === "undecided") this.#isStateUndecided = true;
    return verdict;
  }

  #forget(id: NodeId): void {
    this.#reports.delete(id);
    this.#otherStates.delete(id);
  }

  /**
   * A voter of another version cannot break the tie until an operator finishes the upgrade, so the
   * members keep serving. This does not extend to logs, whose conflict would spread to that voter.
   */
  #raiseUndecidedState(voters: readonly NodeId[]): void {
    const { self } = this.#setup;
    const others = voters.filter((id) => this.hasOtherVersion(id));
    if (others.length === 0) this.#raise(true, (ids) => undecided(self, ids));
    else this.#raise(false, (ids) => awaitsUpgrade(self, ids, others));
  }

  #raise(isUndecided: boolean, describe: (differing: readonly NodeId[]) => string): void {
    const members = [...new Set([...this.#otherLogs, ...this.#otherStates])].sort((a, b) => a - b);
    const message = members.length === 0 ? undefined : describe(members);
    if (message === this.alarm?.message) return;
    this.found += members.filter((id) => !this.alarm?.members.includes(id)).length;
    this.alarm = message === undefined ? undefined : { members, isUndecided, message };
    this.dispute = this.alarm?.isUndecided
      ? new EngineError("CLUSTER_UNAVAILABLE", this.alarm.message)
      : undefined;
    if (message === undefined) this.#setup.logger.info("no member differs from this node any more");
    else this.#setup.logger.error(message);
  }
}

function logsDiffer(a: LogSummary, b: LogSummary): boolean {
  return conflictingTerm(a, b) !== undefined;
}

function nodes(ids: readonly NodeId[]): string {
  return ids.map((id) => `node ${id}`).join(", ");
}

function outvoted(what: "log" | "state", majority: readonly NodeId[]): string {
  const cause =
    what === "log"
      ? "A data directory was rolled back, so this node's files may hold acknowledged writes that the cluster has lost"
      : "Check this machine's memory and disk";
  return `data divergence: this node's ${what} differs from that of the majority (${nodes(majority)}). ${cause}`;
}

function upheld(members: readonly NodeId[]): string {
  return `data divergence: the data of ${nodes(members)} differs from that of the majority. Such a member stops, and copies the data from the others when it is started again`;
}

function awaitsUpgrade(
  self: NodeId,
  members: readonly NodeId[],
  otherVersions: readonly NodeId[],
): string {
  return (
    `data divergence: the data of node ${self} differs from that of ${nodes(members)}, and the ` +
    `version of ${nodes(otherVersions)} cannot be compared to show which is right. Clients are ` +
    "still served, possibly with wrong data. Run the same version on all members"
  );
}

function undecided(self: NodeId, members: readonly NodeId[]): string {
  return (
    `data divergence: the data of node ${self} differs from that of ${nodes(members)}, and no majority ` +
    "shows which is right, so reads and writes are refused. Start the members that are down. If " +
    'all are up, run "d-engine snapshot save --consistency eventual" on the member that you trust, ' +
    'and create a new cluster with "d-engine snapshot restore"'
  );
}
