import { EngineError, isEngineError } from "../../base/errors.ts";
import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import { replaceMember } from "../../client/remote/admin/replace-member.ts";
import type { MembershipChange } from "../../raft/entry.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { WorldClock } from "../world/world-clock.ts";
import type { ClusterPlan } from "./plan.ts";

/** The polling interval, in election timeouts. */
const pollEvery = 1.5;

/**
 * A simulated operator for runs with replacement. It restarts exited nodes, wipes unusable
 * directories, and replaces members manually if the leader does not.
 */
export class Operator {
  readonly #cluster: Cluster<ClusterPlan>;
  readonly #replacing = new Set<number>();

  constructor(cluster: Cluster<ClusterPlan>) {
    this.#cluster = cluster;
    if (cluster.plan.replaceAfterMs !== undefined) this.#schedulePoll();
  }

  #schedulePoll(): void {
    const { world, plan } = this.#cluster;
    world.schedule(pollEvery * plan.raft.electionTimeoutMs, () => {
      for (const node of this.#cluster.nodes) this.#check(node);
      this.#schedulePoll();
    });
  }

  #check(node: SimulatedNode): void {
    const { roster, isFounded, plan } = this.#cluster;
    if (node.process !== undefined) return;
    if (node.wantsStart) node.start();
    if (!node.isSpent || !node.isFirst || !roster.has(node.id) || !isFounded) return;
    if (plan.replaceAfterMs === 0 && node.isDamaged) void this.replace(node, false);
    node.clear();
    node.start();
  }

  /** Runs the `replaceMember` admin command. */
  async replace(node: SimulatedNode, force: boolean): Promise<void> {
    const { coverage, world, plan } = this.#cluster;
    if (this.#replacing.has(node.id)) return;
    this.#replacing.add(node.id);
    const timeoutMs = 20 * plan.raft.electionTimeoutMs + 5_000;
    try {
      await replaceMember(this.#admin(), node.id, { force, timeoutMs, address: node.address });
      coverage.add("lost member replaced by hand");
    } catch (error) {
      if (!isEngineError(error)) throw error;
      world.note("not replaced", node.id, 0, () => error.message);
    } finally {
      this.#replacing.delete(node.id);
    }
  }

  #admin(): Parameters<typeof replaceMember>[0] {
    const change = async (change: MembershipChange, version: number | undefined) => {
      const options = version === undefined ? {} : { version: version as LogIndex };
      const { logId } = await this.#atLeader((driver) => driver.changeMembership(change, options));
      return { version: logId.index };
    };
    return {
      clock: new WorldClock(this.#cluster.world),
      members: () =>
        this.#atLeader(async ({ configuration: { logId, members } }) => {
          return { version: logId.index, leaderId: undefined, members: members as never };
        }),
      leaderStatus: (_options: CallOptions) =>
        this.#atLeader(async (driver) => {
          const { id: nodeId, role, peers } = driver.status();
          return { nodeId, role, peers } as unknown as NodeReport;
        }),
      addMember: ({ id, address, status }, options) => {
        const asked = status === "readOnly" ? "readOnly" : "promotable";
        const add = { kind: "addNode", nodeId: id as NodeId, address, status: asked } as const;
        return change(add, options?.version);
      },
      removeMember: (id, options) =>
        change({ kind: "removeNode", nodeId: id as NodeId }, options?.version),
    };
  }

  /** Runs `ask` in the leader's process, which may exit before responding. */
  #atLeader<T>(ask: (driver: NonNullable<SimulatedNode["driver"]>) => Promise<T>): Promise<T> {
    const { leader } = this.#cluster;
    const { process, driver } = leader ?? {};
    return new Promise((resolve, reject) => {
      if (process === undefined || driver === undefined) {
        reject(new EngineError("CLUSTER_UNAVAILABLE", "there is no leader"));
        return;
      }
      const ended = new EngineError("OUTCOME_UNKNOWN", "the leader's process exited");
      process.whenEnded(() => reject(ended));
      process.enter(() => {
        ask(driver).then(resolve, reject);
      });
    });
  }
}
