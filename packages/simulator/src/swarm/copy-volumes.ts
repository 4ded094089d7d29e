import type { DiskContents } from "@d-engine/storage/testing";
import type { NodeMirror } from "../checkers/node-mirror.js";
import type { Cluster } from "../cluster/cluster.js";
import type { SimulatedNode } from "../cluster/simulated-node.js";
import type { ClusterPlan, Fault } from "./plan.js";

type CopyFault = Fault & { readonly kind: "setBack" | "twin" };

/** The retry delay while peers are not yet able to detect a copy. */
const waitMs = 100;

/** Copies a node's volume, and later rolls back to the copy or runs it as a clone. */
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

  /** Copies the volume and restarts the node immediately, so that the copy goes stale. */
  strike({ kind, afterMs }: CopyFault, node: SimulatedNode, canLose: CanLose): void {
    const { isFounded, roster } = this.#cluster;
    if (!isFounded || !node.hasEntries || node.isDamaged) return;
    // If the node alone is a quorum, no peer could detect its clone.
    if (kind === "twin" && roster.isQuorum((id) => id === node.id)) return;
    const isAlone = this.#isOnlyVoter(node);
    node.crash("process");
    const copy = node.disk.copy();
    node.start();
    const copied = { node, copy, mirror: node.mirror, isAlone, canLose: canLose };
    this.#later(afterMs, () => this.#use(kind, copied));
  }

  /**
   * A rollback or clone counts as a failure of the node. Its acknowledged writes are safe only if
   * peers can detect the copy, so wait until all of them are up.
   */
  #use(kind: CopyFault["kind"], copied: Copied): void {
    const { node, copy, mirror, canLose } = copied;
    // The directory may have been replaced in the meantime.
    if (node.mirror !== mirror || node.isDamaged) return;
    const { nodes, roster, leader } = this.#cluster;
    // The copy would elect itself, ignoring the voters that have joined since.
    if (copied.isAlone && !this.#isOnlyVoter(node)) return;
    const others = nodes.filter((other) => other !== node && roster.has(other.id));
    const knowing = others.every((other) => other.isDamaged || other.kv !== undefined);
    if (!knowing || leader?.takesWrites !== true || leader === node || !canLose(node)) {
      this.#later(waitMs, () => this.#use(kind, copied));
      return;
    }
    if (kind === "twin") {
      this.#cluster.addTwin(node, copy);
      return;
    }
    node.setBack(copy);
    node.start();
  }

  #isOnlyVoter({ id }: SimulatedNode): boolean {
    const { members } = this.#cluster.roster.committed;
    return members.every((member) => member.id === id || member.status !== "active");
  }

  #later(delayMs: number, work: () => void): void {
    this.#cluster.world.schedule(delayMs, () => {
      if (!this.#stopped) work();
    });
  }
}

interface Copied {
  readonly node: SimulatedNode;
  readonly copy: DiskContents;
  readonly mirror: NodeMirror;
  /** Whether the node was the only voter when the copy was made. */
  readonly isAlone: boolean;
  readonly canLose: CanLose;
}

type CanLose = (node: SimulatedNode) => boolean;
