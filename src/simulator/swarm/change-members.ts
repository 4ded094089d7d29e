import { type EngineErrorCode, isEngineError } from "../../base/errors.ts";
import type { LogIndex, NodeId } from "../../base/ids.ts";
import { assertNever } from "../../base/invariant.ts";
import type { MembershipChange } from "../../raft/entry.ts";
import type { MembershipConfiguration } from "../../raft/membership/configuration.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { CoverageName } from "../cluster/coverage.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import type { ClusterPlan, MemberFault } from "./plan.ts";

/** The result of a membership change, as its caller saw it. */
type Answer =
  | { readonly kind: "changed"; readonly configuration: MembershipConfiguration }
  | { readonly kind: "refused" | "unknown" };

/** A simulated operator who changes membership, starts admitted nodes and wipes re-added ones. */
export class MemberChanger {
  readonly #cluster: Cluster<ClusterPlan>;
  #stopped = false;

  constructor(cluster: Cluster<ClusterPlan>) {
    this.#cluster = cluster;
  }

  /** Stops all requests, including those queued in a paused node. */
  stop(): void {
    this.#stopped = true;
  }

  strike(fault: MemberFault, asked: SimulatedNode): void {
    const { leader } = this.#cluster;
    const seen = (leader ?? asked).driver?.configuration;
    if (seen === undefined) return;
    const about = this.#choose(fault, seen, leader);
    if (about === undefined) return;
    const { change, joining } = about;
    // A node that rejoins under its old id must delete its data first, as the errors advise.
    if (joining?.isEnrolled) joining.retire();
    this.#ask(asked, change, fault, versionOf(fault, seen)).then((answer) => {
      if (joining !== undefined && answer.kind !== "refused") this.#admit(joining, fault, 0);
    });
  }

  #choose(
    { action, choice, status }: MemberFault,
    { members }: MembershipConfiguration,
    leader: SimulatedNode | undefined,
  ): { readonly change: MembershipChange; readonly joining?: SimulatedNode } | undefined {
    const pick = <T>(from: readonly T[]): T | undefined => from[choice % from.length];
    const ids = members.map(({ id }) => id);
    const learners = members.filter((m) => m.status === "promotable").map(({ id }) => id);
    const voters = members.filter((m) => m.status === "active").map(({ id }) => id);
    switch (action) {
      case "join":
      case "rejoin": {
        const wanted = action === "rejoin";
        const free = this.#cluster.nodes.filter(
          ({ id, isEnrolled }) => isEnrolled === wanted && !this.#cluster.roster.has(id),
        );
        const joining = pick(free);
        if (joining === undefined) return undefined;
        const { address } = joining;
        const nodeId = joining.id as NodeId;
        return { change: { kind: "addNode", nodeId, address, status }, joining };
      }
      case "remove": {
        const nodeId = pick(ids);
        return nodeId && { change: { kind: "removeNode", nodeId } };
      }
      case "removeLeader":
        return leader && { change: { kind: "removeNode", nodeId: leader.id as NodeId } };
      case "batchRemove": {
        const first = choice % voters.length;
        return { change: { kind: "batchRemove", nodeIds: voters.slice(first, first + 2) } };
      }
      case "promote": {
        const nodeId = pick(learners) ?? pick(ids);
        return nodeId && { change: { kind: "promoteLearner", nodeId, status: "active" } };
      }
      case "batchPromote":
        return { change: { kind: "batchPromote", nodeIds: learners, status: "unspecified" } };
      default:
        return assertNever(action);
    }
  }

  async #ask(
    node: SimulatedNode,
    change: MembershipChange,
    { isImpatient }: MemberFault,
    version: LogIndex | undefined,
  ): Promise<Answer> {
    const { world, coverage, plan } = this.#cluster;
    const { process, driver } = node;
    if (process === undefined || driver === undefined) return { kind: "refused" };
    const timeoutMs = plan.raft.electionTimeoutMs * (isImpatient ? 0.01 : 10);
    const options = version === undefined ? { timeoutMs } : { timeoutMs, version };
    const answer = await new Promise<Answer>((resolve) => {
      process.whenEnded(() => resolve({ kind: "unknown" }));
      process.enter(() => {
        if (this.#stopped || !this.#keepsQuorum(change)) {
          resolve({ kind: "refused" });
          return;
        }
        driver.changeMembership(change, options).then(
          (configuration) => resolve({ kind: "changed", configuration }),
          (error: unknown) => {
            if (!isEngineError(error)) throw error;
            coverage.add(refusals[error.code] ?? "change refused otherwise");
            resolve({ kind: error.outcome === "unknown" ? "unknown" : "refused" });
          },
        );
      });
    });
    world.note(`change ${change.kind} ${answer.kind}`, node.id, 0, () => JSON.stringify(change));
    return answer;
  }

  /**
   * Whether the remaining members have a quorum without the damaged nodes. A leader notices a
   * damaged node only after an election timeout, so the operator must check.
   */
  #keepsQuorum(change: MembershipChange): boolean {
    const { nodes, roster } = this.#cluster;
    const removed = removedBy(change);
    if (removed.length === 0) return true;
    const lost = nodes.filter(({ isDamaged }) => isDamaged).map(({ id }) => id);
    return roster.isQuorumWithout(removed, (id) => !lost.includes(id));
  }

  /** Polls until the joining node is a member and then starts it, or gives up. */
  #admit(joining: SimulatedNode, fault: MemberFault, attempts: number): void {
    const { world, roster, plan, leader } = this.#cluster;
    if (joining.isEnrolled || attempts > admissionAttempts) return;
    // Use the committed membership: an isolated leader may still list the replaced node.
    const { members, logId } = roster.committed;
    if (members.some(({ id }) => id === joining.id)) {
      const joinedAt = logId.index;
      const file = fault.pulls ? leader : undefined;
      joining.prepareJoin(joinedAt, file).then(() => joining.start());
      return;
    }
    world.schedule(plan.raft.electionTimeoutMs, () => this.#admit(joining, fault, attempts + 1));
  }
}

function removedBy(change: MembershipChange): readonly number[] {
  if (change.kind === "removeNode") return [change.nodeId];
  return change.kind === "batchRemove" ? change.nodeIds : [];
}

function versionOf(
  { version }: MemberFault,
  { logId }: MembershipConfiguration,
): LogIndex | undefined {
  if (version === "none") return undefined;
  return version === "current" ? logId.index : ((logId.index + 1) as LogIndex);
}

const refusals: Partial<Record<EngineErrorCode, CoverageName>> = {
  NOT_LEADER: "change refused: not the leader",
  CHANGE_IN_PROGRESS: "change refused: another in progress",
  VERSION_CONFLICT: "change refused: other version",
  LEARNER_NOT_READY: "change refused: learner not ready",
  QUORUM_AT_RISK: "change refused: quorum at risk",
  INVALID_REQUEST: "change refused: makes no sense",
  CLUSTER_UNAVAILABLE: "change refused: noop not committed",
  OUTCOME_UNKNOWN: "change of unknown outcome",
};

/** In election timeouts. Longer than any change takes without faults. */
const admissionAttempts = 60;
