import type { DiskContents } from "../../store/storage/testing/simulated-disk.ts";
import type { NodeMirror } from "../checkers/node-mirror.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import type { ClusterPlan, Fault } from "./plan.ts";

type CopyFault = Fault & { readonly kind: "setBack" | "twin" };

/** The retry delay of a copy that waits until peers are able to detect it. */
const waitMs = 100;
/** How many election timeouts the witnesses of a rollback stay down. */
const hiddenTimeouts = 5;

/**
 * Copies a node's data, and later rolls back to the copy or runs it as a clone. No situation is
 * avoided. If the docs promise nothing for it, the cluster is marked with `mayLoseWrites`.
 */
export class VolumeCopier {
  readonly #cluster: Cluster<ClusterPlan>;
  #stopped = false;

  constructor(cluster: Cluster<ClusterPlan>) {
    this.#cluster = cluster;
  }

  /** Stops using copies. Kills the clones and their originals, which peers may have confused. */
  stop(): void {
    this.#stopped = true;
    for (const twin of this.#cluster.twins) twin.crash("process");
    for (const node of this.#cluster.nodes) if (node.hasTwin) node.giveUp();
  }

  /** Copies the data. A node that is stopped for that restarts at once, so the copy goes stale. */
  strike(fault: CopyFault, node: SimulatedNode, canLose: CanLose): void {
    const { isFounded, roster } = this.#cluster;
    if (!isFounded || !node.hasEntries || node.isDamaged) return;
    const isAlone = roster.committed.members.every(
      ({ id, status }) => id === node.id || status !== "active",
    );
    if (fault.whileRunning !== true) node.crash("process");
    const copy = node.disk.copy();
    node.start();
    const copied = { fault, node, copy, mirror: node.mirror, isAlone, canLose };
    if (fault.hidesWitnesses === true) this.#hideWitnesses(node, fault.afterMs);
    this.#later(fault.afterMs, () => this.#use(copied));
  }

  /** Lets one voter miss the next `afterMs`, and then takes down all nodes that did not. */
  #hideWitnesses(copied: SimulatedNode, afterMs: number): void {
    const { nodes, plan } = this.#cluster;
    const [behind, ...witnesses] = nodes.filter((node) => node !== copied);
    const restart = (node: SimulatedNode | undefined, downMs: number): void => {
      node?.crash("process");
      this.#later(downMs, () => node?.start());
    };
    restart(behind, afterMs);
    // Just before the copy is used.
    this.#later(afterMs - 1, () => {
      for (const node of witnesses) restart(node, hiddenTimeouts * plan.raft.electionTimeoutMs);
    });
  }

  #use(copied: Copied): void {
    const { fault, node, copy, mirror } = copied;
    // The directory may have been replaced in the meantime.
    if (node.mirror !== mirror || node.isDamaged) return;
    const { level = "volume", awaitsWitnesses = true } = fault;
    const isSafe = this.#isPromisedSafe(copied);
    if (!isSafe && awaitsWitnesses) return this.#later(waitMs, () => this.#use(copied));
    this.#cluster.mayLoseWrites ||= !isSafe;
    if (fault.kind === "twin") return this.#cluster.addTwin(node, copy, level);
    node.setBack(copy, level);
    node.start();
  }

  /** The conditions under which docs/cluster-recovery.md promises that a copy loses no write. */
  #isPromisedSafe({ fault, node, isAlone, canLose }: Copied): boolean {
    const { nodes, roster, leader } = this.#cluster;
    // A copy of the only voter asks no one. It is a second cluster.
    if (isAlone || !canLose(node)) return false;
    if (fault.level === "files") return true;
    // A copy of a whole volume looks like the original, so only a later start gives it away.
    if (fault.whileRunning === true || leader?.takesWrites !== true || leader === node)
      return false;
    const others = nodes.filter((other) => other !== node && roster.has(other.id));
    return others.every((other) => other.isDamaged || other.kv !== undefined);
  }

  #later(delayMs: number, work: () => void): void {
    this.#cluster.world.schedule(delayMs, () => {
      if (!this.#stopped) work();
    });
  }
}

interface Copied {
  readonly fault: CopyFault;
  readonly node: SimulatedNode;
  readonly copy: DiskContents;
  readonly mirror: NodeMirror;
  /** Whether the node was the only voter when the copy was made. */
  readonly isAlone: boolean;
  readonly canLose: CanLose;
}

/** Whether a majority of the voters stays intact without this node. */
type CanLose = (node: SimulatedNode) => boolean;
