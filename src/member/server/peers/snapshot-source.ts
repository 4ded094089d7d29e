import type { LeaderHint } from "../../../base/errors.ts";
import type { Term } from "../../../base/ids.ts";
import type { SnapshotFile } from "../../../raft/ports/snapshot-store.ts";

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
