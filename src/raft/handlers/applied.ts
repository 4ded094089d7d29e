import type { LogIndex } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { RaftState } from "../state.ts";

/** Records the applied index, so older entries can be evicted from memory (rule: log-retention). */
export function onApplied(node: RaftState, upTo: LogIndex): void {
  // This notification refers to state that a snapshot install has since replaced.
  if (node.installedIndex !== undefined && upTo <= node.installedIndex) return;
  invariant(
    upTo >= node.appliedIndex && upTo <= node.handedToApply,
    () =>
      `applied ${upTo} is out of range: previously applied ${node.appliedIndex}, handed out ${node.handedToApply}`,
  );
  node.appliedIndex = upTo;
  node.evictApplied();
}
