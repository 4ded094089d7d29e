import type { DivergenceReport } from "@d-engine/client";
import {
  EngineError,
  type Logger,
  type MembershipConfiguration,
  type NodeId,
  quorumVote,
  voterSetsOf,
} from "@d-engine/core";
import { conflictingTerm, type LogSummary } from "./log-summary.js";
import type { StateHash } from "./state-hasher.js";
import { judge, type Verdict } from "./verdict.js";

/** The facts that a member reports about its data. Older versions report none. */
export interface DataReport {
  readonly nodeId: NodeId;
  readonly instanceId: string;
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

  hashOf(id: NodeId): StateHash | undefined {
    return id === this.#setup.self ? this.#setup.ownHash() : this.#reports.get(id)?.stateHash;
  }

  /** Takes the report of a verified peer. Returns the reason to refuse it, if its log conflicts. */
  heard({ nodeId, instanceId, log, stateHash }: DataReport): string | undefined {
    const isOther = this.#reports.get(nodeId)?.instanceId !== instanceId;
    if (isOther || log === undefined) this.#forget(nodeId);
    if (log === undefined) return undefined;
    const kept = this.#reports.get(nodeId)?.stateHash;
    this.#reports.set(nodeId, { nodeId, instanceId, log, stateHash: stateHash ?? kept });
    this.review();
    const term = conflictingTerm(this.#setup.ownLog(), log);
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
    else this.#raise(logs.verdict === "undecided" || this.#isStateUndecided);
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

  #raise(isUndecided: boolean): void {
    const { self, logger } = this.#setup;
    const members = [...new Set([...this.#otherLogs, ...this.#otherStates])].sort((a, b) => a - b);
    const before = this.alarm ?? { members: [] as readonly NodeId[], isUndecided: false };
    if (String(members) === String(before.members) && isUndecided === before.isUndecided) return;
    this.found += members.filter((id) => !before.members.includes(id)).length;
    const message = isUndecided ? undecided(self, members) : upheld(members);
    this.alarm = members.length === 0 ? undefined : { members, isUndecided, message };
    this.dispute = isUndecided ? new EngineError("CLUSTER_UNAVAILABLE", message) : undefined;
    if (members.length > 0) logger.error(message);
    else logger.info("no member differs from this node any more");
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

function undecided(self: NodeId, members: readonly NodeId[]): string {
  return (
    `data divergence: the data of node ${self} differs from that of ${nodes(members)}, and no majority ` +
    "shows which is right, so reads and writes are refused. Start the members that are down. If " +
    'all are up, run "d-engine snapshot save --consistency eventual" on the member that you trust, ' +
    'and create a new cluster with "d-engine snapshot restore"'
  );
}
