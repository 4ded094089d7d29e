import type {
  CompactCommand,
  ExpireCommand,
  LeaseDeadline,
  TimeCommand,
} from "../../../wire/codec/kv-command.ts";

/** The part of the key-value store that maintenance needs. */
export interface TimedStore {
  readonly revision: number;
  readonly oldestRevision: number;
  readonly leaseCount: number;
  /** Cluster time at which the next lease expires, or `undefined` if there are no leases. */
  readonly nextDeadlineMs: number | undefined;
  /**
   * Builds one command that expires leases due by `nowMs`, in (deadline, id) order. It starts after
   * `after`, the last lease whose expiry is already in flight.
   */
  expiredAt(nowMs: number, after?: LeaseDeadline): ExpireCommand | undefined;
  /** Returns the revision to compact to, if the history exceeds its limits. */
  compactionDue(): number | undefined;
  /** Whether a full disk can get its space back only once there is a newer revision. */
  readonly needsRevision: boolean;
  /** Frees some unused memory, and returns whether more may be left. */
  reclaim(): boolean;
}

/** Commands that the leader proposes without a client request. */
export type MaintenanceCommand = ExpireCommand | TimeCommand | CompactCommand;

/**
 * Proposes a maintenance command, with `stampMs` if it needs a timestamp. Resolves once it is
 * applied, and rejects if it is refused or its outcome is unknown.
 */
export type ProposeMaintenance = (command: MaintenanceCommand, stampMs: number) => Promise<void>;
