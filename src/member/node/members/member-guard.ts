import type { NodeId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { noClusterSecretWarning } from "../../../client/api/admin/cluster-secret-warning.ts";
import type { InstanceDirectory, Named } from "./handshake.ts";

/** The guard's view of the running node. */
export interface GuardedNode {
  /** The members of the current configuration, committed or not. */
  members(): readonly { readonly id: NodeId }[];
  /** Whether no other node can change the log, so this node's records cannot be stale. */
  isOnlyMember(): boolean;
  /** Returns this node if it is a ready leader, or one heard from within an election timeout. */
  liveLeader(): NodeId | undefined;
}

export interface MemberGuardSetup {
  /** Whether authentication is enabled in the applied state. */
  readonly isAuthEnabled: () => boolean;
  readonly directory: InstanceDirectory;
  readonly logger: Logger;
}

interface OpenStream {
  readonly peer: Named;
  readonly end: (reason: string) => void;
}

/**
 * Protects the peer services on a node that has authentication enabled but no cluster secret. The
 * only credential left is the random instance ID that the log records for each member, so every
 * caller must present one.
 *
 * This check fully protects a single node, which has no other member to admit. A multi-node cluster
 * has two gaps that only a secret closes, and the guard warns about them:
 * - A node without a leader may have missed membership changes. It has to trust a caller that
 *   claims a newer log, or it could never catch up.
 * - A member that was added but has not started yet has no instance ID, so anyone can join as that
 *   member.
 */
export class MemberGuard {
  readonly #setup: MemberGuardSetup;
  readonly #streams = new Set<OpenStream>();
  #node: GuardedNode | undefined;
  #hasWarned = false;

  constructor(setup: MemberGuardSetup) {
    this.#setup = setup;
  }

  /** Call after the node has started and before its port opens. */
  start(node: GuardedNode): void {
    this.#node = node;
    this.review();
  }

  /** Whether callers must present a recorded instance id, which makes those ids confidential. */
  get isActive(): boolean {
    if (this.#setup.isAuthEnabled()) return true;
    // After a crash, the entry that enables authentication may not be applied yet.
    return this.#node?.isOnlyMember() === true && this.#node.liveLeader() === undefined;
  }

  /** Whether the cluster has other members, which this node cannot verify without a secret. */
  get lacksClusterSecret(): boolean {
    return this.#node?.isOnlyMember() === false;
  }

  /** Returns why `peer` may not use the peer services, or `undefined` if it may. */
  refuse(peer: Named): string | undefined {
    if (!this.isActive || this.#admits(peer)) return undefined;
    return (
      `authentication is enabled, and the caller that claims to be node ${peer.nodeId} is not a recorded ` +
      'member; to add a node, run "d-engine member add" as root and start the node with --join'
    );
  }

  /** Calls `end` if an open stream's peer is no longer admitted. Returns an unregister function. */
  track(peer: Named, end: (reason: string) => void): () => void {
    const stream = { peer, end };
    this.#streams.add(stream);
    return () => void this.#streams.delete(stream);
  }

  /** Call when authentication changes, and periodically to catch membership and leader changes. */
  review(): void {
    const isEnabled = this.#setup.isAuthEnabled();
    const isExposed = isEnabled && this.lacksClusterSecret;
    if (isExposed && !this.#hasWarned)
      this.#setup.logger.warn(noClusterSecretWarning("this node has"));
    this.#hasWarned = isExposed;
    if (!isEnabled) return;
    for (const stream of this.#streams) {
      const reason = this.refuse(stream.peer);
      if (reason === undefined) continue;
      this.#streams.delete(stream);
      stream.end(reason);
    }
  }

  #admits(peer: Named): boolean {
    const { directory } = this.#setup;
    const recorded = directory.instanceOf(peer.nodeId);
    if (recorded === peer.instanceId) return true;
    const node = this.#node;
    if (node === undefined) return false;
    const leader = node.liveLeader();
    // The leader may be unrecorded if this node is catching up or the leader removed itself.
    if (leader !== undefined) return leader === peer.nodeId && this.#hasStream(peer);
    if (node.isOnlyMember()) return false;
    if ((peer.recordedAt ?? 0) > directory.lastApplied) return true;
    // Only a leader records members, and electing one may need an unrecorded member's vote.
    return recorded === undefined && node.members().some(({ id }) => id === peer.nodeId);
  }

  #hasStream({ nodeId, instanceId }: Named): boolean {
    return [...this.#streams].some(
      ({ peer }) => peer.nodeId === nodeId && peer.instanceId === instanceId,
    );
  }
}
