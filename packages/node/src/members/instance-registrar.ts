import type { Logger } from "@d-engine/core";
import {
  type EngineError,
  type Entry,
  isEngineError,
  type LogIndex,
  type NodeId,
} from "@d-engine/core";
import type { LeaderTracker } from "../driver/leadership/leader-tracker.js";
import { encodeSystemCommand } from "../driver/membership/system-command.js";
import type { LocalNodeStatus } from "../kv-node/local-node.js";
import type { InstanceDirectory, PeerIdentity } from "./handshake.js";
import type { Succession } from "./succession.js";

export interface InstanceRegistrarSetup {
  readonly self: PeerIdentity;
  readonly directory: InstanceDirectory;
  readonly leader: LeaderTracker;
  readonly isMember: (id: NodeId) => boolean;
  /** Decides who may take the place of a lost directory. */
  readonly succession: Pick<Succession, "objectionTo">;
  /** Has a peer called at this address. */
  readonly relocate?: ((id: NodeId, address: string) => void) | undefined;
  /** Has a peer show itself again. */
  readonly reconnect?: ((id: NodeId) => void) | undefined;
  /** Proposes a command; rejects on a node that does not lead. */
  readonly propose: (command: Uint8Array) => Promise<unknown>;
  readonly logger: Logger;
}

type Met = Pick<PeerIdentity, "nodeId" | "instanceId">;

/**
 * Records, while this node leads, which data directory each member has (rule R13), itself
 * included: from then on no other directory can speak, vote or be counted under that id
 * (scenario 35). Members are met by whichever connection comes first.
 */
export class InstanceRegistrar {
  readonly #setup: InstanceRegistrarSetup;
  /** Who was met and is not recorded yet; members only, so it is bounded by them. */
  readonly #met = new Map<NodeId, Met>();
  readonly #underWay = new Set<NodeId>();
  readonly #unsubscribe: () => void;

  constructor(setup: InstanceRegistrarSetup) {
    this.#setup = setup;
    this.#met.set(setup.self.nodeId, setup.self);
    this.#unsubscribe = setup.leader.subscribe(() => this.#recordAll());
    this.#recordAll();
  }

  /** A peer has shown itself, and nothing speaks against it. */
  contact(peer: Met): void {
    const { directory, isMember } = this.#setup;
    if (directory.instanceOf(peer.nodeId) !== undefined || !isMember(peer.nodeId)) return;
    this.#met.set(peer.nodeId, peer);
    this.#recordAll();
  }

  /**
   * These entries are in the log. Whoever was met under an id that one of them adds is its former directory, whose
   * record would lock the new one out.
   */
  logged(entries: readonly Entry[]): void {
    if (this.#met.size === 0) return;
    const { self, reconnect } = this.#setup;
    for (const { payload } of entries) {
      if (payload.kind !== "config" || payload.change.kind !== "addNode") continue;
      const { nodeId } = payload.change;
      if (nodeId !== self.nodeId && this.#met.delete(nodeId)) reconnect?.(nodeId);
    }
  }

  instanceOf(id: NodeId): string | undefined {
    return this.#setup.directory.instanceOf(id);
  }

  removalOf(id: NodeId, instanceId: string): LogIndex | undefined {
    return this.#setup.directory.removalOf?.(id, instanceId);
  }

  isAt(id: NodeId, address: string): void {
    this.#setup.relocate?.(id, address);
  }

  /** As `Succession.objectionTo`. */
  objectionTo(id: NodeId, status: LocalNodeStatus): EngineError | undefined {
    return this.#setup.succession.objectionTo(id, status);
  }

  /** Records a directory that joins; nothing when it is recorded already. */
  async record(nodeId: NodeId, instanceId: string): Promise<void> {
    if (this.instanceOf(nodeId) === instanceId) return;
    await this.#setup.propose(
      encodeSystemCommand({ kind: "registerInstance", nodeId, instanceId }),
    );
  }

  close(): void {
    this.#unsubscribe();
    this.#met.clear();
  }

  #recordAll(): void {
    const { leader, self, directory } = this.#setup;
    if (leader.current?.leaderId !== self.nodeId) return;
    for (const peer of [...this.#met.values()]) {
      if (directory.instanceOf(peer.nodeId) !== undefined) this.#met.delete(peer.nodeId);
      else if (!this.#underWay.has(peer.nodeId)) void this.#record(peer);
    }
  }

  async #record({ nodeId, instanceId }: Met): Promise<void> {
    const { propose, logger } = this.#setup;
    this.#underWay.add(nodeId);
    try {
      await propose(encodeSystemCommand({ kind: "registerInstance", nodeId, instanceId }));
      this.#met.delete(nodeId);
      logger.info(`recorded instance ${instanceId} of node ${nodeId}`);
    } catch (error) {
      // Another leader, or this one later, records it at the next contact.
      if (!isEngineError(error)) throw error;
      logger.info(`instance of node ${nodeId} not recorded yet: ${(error as EngineError).message}`);
    } finally {
      this.#underWay.delete(nodeId);
    }
  }
}
