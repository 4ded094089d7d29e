import { type EngineError, isEngineError } from "../../../base/errors.ts";
import type { LogIndex, NodeId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { LeaderTracker } from "../driver/leadership/leader-tracker.ts";
import { encodeSystemCommand } from "../driver/membership/system-command.ts";
import type { LocalNodeStatus } from "../kv-node/local-node.ts";
import type { InstanceDirectory, PeerIdentity } from "./handshake.ts";
import type { Succession } from "./succession.ts";

export interface InstanceRegistrarSetup {
  readonly self: PeerIdentity;
  readonly directory: InstanceDirectory;
  readonly leader: LeaderTracker;
  readonly isMember: (id: NodeId) => boolean;
  /** Decides whether a node may replace a lost directory. */
  readonly succession: Pick<Succession, "objectionTo">;
  /** Makes the transport dial a peer at this address. */
  readonly relocate?: ((id: NodeId, address: string) => void) | undefined;
  /** Forces a new handshake with a peer. */
  readonly reconnect?: ((id: NodeId) => void) | undefined;
  /** Proposes a command. Rejects if this node is not the leader. */
  readonly propose: (command: Uint8Array) => Promise<unknown>;
  readonly logger: Logger;
}

type SeenPeer = Pick<PeerIdentity, "nodeId" | "instanceId">;

/**
 * On the leader, records the instance ID of each member's data directory, including the leader's
 * own. From then on, no node with another directory can send messages, vote or be counted under
 * that node ID (rule: node-identity). The first connection in either direction triggers the
 * recording.
 */
export class InstanceRegistrar {
  readonly #setup: InstanceRegistrarSetup;
  /** Members seen but not yet recorded. Bounded by the cluster size. */
  readonly #seen = new Map<NodeId, SeenPeer>();
  readonly #inFlight = new Set<NodeId>();
  readonly #unsubscribe: () => void;

  constructor(setup: InstanceRegistrarSetup) {
    this.#setup = setup;
    this.#seen.set(setup.self.nodeId, setup.self);
    this.#unsubscribe = setup.leader.subscribe(() => this.#recordAll());
    this.#recordAll();
  }

  /** Called after a peer passes the handshake. */
  contact(peer: SeenPeer): void {
    const { directory, isMember } = this.#setup;
    if (directory.instanceOf(peer.nodeId) !== undefined || !isMember(peer.nodeId)) return;
    this.#seen.set(peer.nodeId, peer);
    this.#recordAll();
  }

  /**
   * Handles newly appended entries. An instance seen before its node ID was added belongs to a
   * former data directory, and recording it would lock the new one out.
   */
  logged(entries: readonly Entry[]): void {
    if (this.#seen.size === 0) return;
    const { self, reconnect } = this.#setup;
    for (const { payload } of entries) {
      if (payload.kind !== "config" || payload.change.kind !== "addNode") continue;
      const { nodeId } = payload.change;
      if (nodeId !== self.nodeId && this.#seen.delete(nodeId)) reconnect?.(nodeId);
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

  /** See `Succession.objectionTo`. */
  objectionTo(id: NodeId, status: LocalNodeStatus): EngineError | undefined {
    return this.#setup.succession.objectionTo(id, status);
  }

  /** Records the directory of a joining node, unless it is already recorded. */
  async record(nodeId: NodeId, instanceId: string): Promise<void> {
    if (this.instanceOf(nodeId) === instanceId) return;
    await this.#setup.propose(
      encodeSystemCommand({ kind: "registerInstance", nodeId, instanceId }),
    );
  }

  close(): void {
    this.#unsubscribe();
    this.#seen.clear();
  }

  #recordAll(): void {
    const { leader, self, directory } = this.#setup;
    if (leader.current?.leaderId !== self.nodeId) return;
    for (const peer of [...this.#seen.values()]) {
      if (directory.instanceOf(peer.nodeId) !== undefined) this.#seen.delete(peer.nodeId);
      else if (!this.#inFlight.has(peer.nodeId)) void this.#record(peer);
    }
  }

  async #record({ nodeId, instanceId }: SeenPeer): Promise<void> {
    const { propose, logger } = this.#setup;
    this.#inFlight.add(nodeId);
    try {
      await propose(encodeSystemCommand({ kind: "registerInstance", nodeId, instanceId }));
      this.#seen.delete(nodeId);
      logger.info(`recorded instance ${instanceId} of node ${nodeId}`);
    } catch (error) {
      // This leader or a later one will record the instance on the next contact.
      if (!isEngineError(error)) throw error;
      logger.info(`instance of node ${nodeId} not recorded yet: ${(error as EngineError).message}`);
    } finally {
      this.#inFlight.delete(nodeId);
    }
  }
}
