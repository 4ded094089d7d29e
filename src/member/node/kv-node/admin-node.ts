import type { LogIndex, NodeId } from "../../../base/ids.ts";
import type { MembershipChange } from "../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type { SnapshotFile } from "../../../raft/ports/snapshot-store.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import type { FrozenSnapshot } from "../driver/snapshots/frozen-snapshot.ts";
import type { LocalNode } from "./local-node.ts";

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
  /** Freezes everything applied so far, without a file. The caller must release it. @internal */
  freezeSnapshot(): FrozenSnapshot;
}

/**
 * Takes a snapshot of this node's state. Unless `eventual` is set, it includes every write that was
 * acknowledged before the call.
 */
export async function saveFreshSnapshot(
  node: LocalNode,
  admin: AdminNode,
  options: Freshness,
): Promise<SnapshotLabel> {
  await catchUp(node, options);
  return await admin.saveSnapshot({ signal: options.signal });
}

/**
 * Like `saveFreshSnapshot`, but streams what `read` makes of the frozen state. The signal releases
 * the state at once, even while the reader is stalled.
 * @internal
 */
export async function* streamFreshSnapshot<Piece>(
  node: LocalNode,
  admin: AdminNode,
  options: Freshness,
  read: (frozen: FrozenSnapshot) => AsyncIterable<Piece>,
): AsyncGenerator<Piece, void> {
  const { signal } = options;
  await catchUp(node, options);
  signal?.throwIfAborted();
  const frozen = admin.freezeSnapshot();
  const cancel = (): void => frozen.release(signal?.reason as Error);
  signal?.addEventListener("abort", cancel);
  try {
    yield* read(frozen);
  } finally {
    signal?.removeEventListener("abort", cancel);
    frozen.release();
  }
}

type Freshness = DeadlineOptions & { readonly eventual: boolean };

async function catchUp(node: LocalNode, { eventual, ...deadline }: Freshness): Promise<void> {
  if (!eventual) await node.read([], { ...deadline, consistency: "linearizable" });
}
