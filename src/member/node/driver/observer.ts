import type { RoleChange } from "../../../raft/effects.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";

/** Receives infrequent node events for monitoring. Methods must not throw or block. */
export interface DriverObserver {
  roleChanged(change: RoleChange): void;
  /** Called when a local snapshot has become durable. */
  snapshotMade(label: SnapshotLabel, tookMs: number): void;
  /** Called when a snapshot from another node has replaced the local state. */
  snapshotInstalled(label: SnapshotLabel): void;
  /** Called when writing a batch took `SLOW_WRITE_MS` or longer. */
  slowWrite(tookMs: number): void;
  /** Reports whether the disk has space for another log segment. */
  diskRoom(available: boolean): void;
}

/** The slow-write threshold: ten times a normal disk write, and a tenth of an election timeout. */
export const SLOW_WRITE_MS = 100;
