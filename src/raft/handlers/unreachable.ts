import type { NodeId } from "../../base/ids.ts";
import type { RaftState } from "../state.ts";

/**
 * In-flight entries may or may not have reached the peer. Probing at the same index makes a
 * rejection reveal where its log ends, so only missing entries are resent.
 */
export function onUnreachable(node: RaftState, peer: NodeId): void {
  if (node.role.kind !== "leader") return;
  const progress = node.role.progress.get(peer);
  if (progress?.state === "replicate") progress.becomeProbe(progress.nextIndex);
}
