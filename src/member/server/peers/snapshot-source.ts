import type { LeaderHint, SnapshotFile, Term } from "@d-engine/core";

/** The node that serves snapshots to learners. */
export interface SnapshotSource {
  /** Returns the current term if this node is the leader, or else `undefined`. */
  leadingTerm(): Term | undefined;
  leaderHint(): LeaderHint | undefined;
  /** Opens the latest snapshot, creating one if there is none. The caller must close it. */
  openSnapshot(): Promise<SnapshotFile>;
  /** @defaultValue unlimited */
  readonly bytesPerSecondMax?: number;
}
