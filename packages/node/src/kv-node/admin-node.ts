import type {
  LogIndex,
  MembershipChange,
  MembershipConfiguration,
  NodeId,
  SnapshotFile,
  SnapshotLabel,
} from "@d-engine/core";
import type { DeadlineOptions } from "../driver/request-options.js";
import type { LocalNode } from "./local-node.js";

/** Admin operations that a node performs without forwarding. `Driver` implements this interface. */
export interface AdminNode {
  /** Throws if the node has stopped. */
  checkServing?(): void;
  /** Resolves once the change is committed and applied on this node. */
  changeMembership(
    change: MembershipChange,
    options?: DeadlineOptions & { readonly version?: LogIndex | undefined },
  ): Promise<MembershipConfiguration>;
  transferLeadership(target: NodeId): Promise<void>;
  saveSnapshot(options?: Pick<DeadlineOptions, "signal">): Promise<SnapshotLabel>;
  /** Label of the latest complete snapshot, if any. */
  readonly newestSnapshot: SnapshotLabel | undefined;
  /** Opens the latest snapshot, creating one if there is none. The caller must close it. */
  openSnapshot(): Promise<SnapshotFile>;
}

/**
 * Takes a snapshot of this node's state. Unless `eventual` is set, it includes every write that was
 * acknowledged before the call.
 */
export async function saveFreshSnapshot(
  node: LocalNode,
  admin: AdminNode,
  options: DeadlineOptions & { readonly eventual: boolean },
): Promise<SnapshotLabel> {
  const { eventual, ...deadline } = options;
  if (!eventual) await node.read([], { ...deadline, consistency: "linearizable" });
  return await admin.saveSnapshot({ signal: options.signal });
}
