import type { LogIndex, NodeId } from "../../../base/ids.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { InstanceDirectory } from "./handshake.ts";

/** The replicated instance records, as applied on this node. */
export interface RecordedDirectories extends InstanceDirectory {
  isMember(id: NodeId): boolean;
  /** Returns the instance ID that a node had when it was last removed. */
  formerInstanceOf(id: NodeId): string | undefined;
}

/**
 * Distinguishes a member's data directory from the one it had before it was removed and re-added. A
 * process may still be running on the former directory, cut off from the leader, and would vote and
 * acknowledge entries under the same ID. As with any configuration change, an addition takes effect
 * as soon as it is appended, because a node that has not applied it yet can still be elected.
 */
export class MemberDirectories implements InstanceDirectory {
  /** Called when a member is re-added, since its connection may be to the former instance. */
  onAdded: ((id: NodeId) => void) | undefined;
  readonly #recorded: RecordedDirectories;
  /** Index of the newest unapplied entry that adds each node. */
  readonly #added = new Map<NodeId, LogIndex>();

  constructor(recorded: RecordedDirectories) {
    this.#recorded = recorded;
  }

  get lastApplied(): LogIndex {
    return this.#recorded.lastApplied;
  }

  instanceOf(id: NodeId): string | undefined {
    return this.#recorded.instanceOf(id);
  }

  removalOf(id: NodeId, instanceId: string): LogIndex | undefined {
    return this.#recorded.removalOf?.(id, instanceId);
  }

  formerInstanceOf(id: NodeId): string | undefined {
    return this.#recorded.formerInstanceOf(id);
  }

  /** Whether an entry that is not applied yet adds this node. */
  isBeingAdded(id: NodeId): boolean {
    return (this.#added.get(id) ?? 0) > this.lastApplied;
  }

  isFormer(id: NodeId, instanceId: string): boolean {
    const isReadded = this.isBeingAdded(id);
    if (isReadded && this.instanceOf(id) === instanceId) return true;
    const isMember = isReadded || this.#recorded.isMember(id);
    return isMember && this.removalOf(id, instanceId) !== undefined;
  }

  /** Handles newly logged entries, which overwrite the log from the first entry's index on. */
  logged(entries: readonly Entry[]): void {
    const from = entries[0]?.index ?? Number.POSITIVE_INFINITY;
    for (const [id, index] of this.#added) {
      if (index >= from || index <= this.lastApplied) this.#added.delete(id);
    }
    for (const { index, payload } of entries) {
      if (payload.kind !== "config" || payload.change.kind !== "addNode") continue;
      const { nodeId } = payload.change;
      this.#added.set(nodeId, index);
      const former = this.instanceOf(nodeId) ?? this.formerInstanceOf(nodeId);
      if (former !== undefined) this.onAdded?.(nodeId);
    }
  }
}
