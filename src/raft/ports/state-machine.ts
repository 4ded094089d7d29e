import type { LogIndex } from "../../base/ids.ts";
import type { MembershipConfiguration } from "../membership/configuration.ts";
import type { ChangedPages, PagedState } from "./page-store.ts";

/**
 * Returned by `StateMachine.apply`, if incremental apply is enabled, when it has done part of a
 * command and must be called again with the same arguments.
 */
export const APPLY_AGAIN: unique symbol = Symbol("apply again");

/**
 * The replicated state machine. Calls are synchronous and in log order. They must produce the same
 * state and results on every node, so they cannot depend on clocks, randomness, locale or iteration
 * order.
 *
 * @typeParam Result the value that applying a command returns to its proposer
 *
 * @example
 * class Counter implements StateMachine<number> {
 *   lastApplied = 0 as LogIndex;
 *   #total = 0;
 *   validate(): void {}
 *   apply(index: LogIndex, command: Uint8Array): number {
 *     this.lastApplied = index;
 *     return (this.#total += command.length);
 *   }
 *   skip(index: LogIndex): void { this.lastApplied = index; }
 * }
 */
export interface StateMachine<Result = unknown> {
  /** Index of the last entry passed to `apply` or `skip`; initially 0. */
  readonly lastApplied: LogIndex;
  /**
   * Validates a command before the leader appends it. Throws `EngineError` `INVALID_REQUEST` if
   * `apply` could not execute it.
   */
  validate(command: Uint8Array): void;
  /**
   * Executes one committed command. `index` is always `lastApplied + 1`. The bytes belong to the
   * log: you may keep views of them but must not modify them. Throwing stops the node.
   *
   * To avoid blocking the event loop, a machine may execute a long command over several calls,
   * returning `APPLY_AGAIN` until it is done. Until then, `lastApplied` and all readable state,
   * including snapshots, must not change. This is allowed only if the machine was configured for
   * it.
   */
  apply(index: LogIndex, command: Uint8Array): Result;
  /** Advances `lastApplied` past an entry without a command (a noop or configuration change). */
  skip(index: LogIndex): void;
  /** Receives the membership as of the last skipped entry or restored snapshot. Optional. */
  configured?(configuration: MembershipConfiguration): void;
  /**
   * Returns an immutable view of the state as of `lastApplied`. It should take about a millisecond.
   * Without this method and `restore`, the node's log is never purged.
   */
  snapshot?(): StateSnapshot;
  /**
   * Like `snapshot`, but without the parts in which healthy members may differ. Members compare a
   * hash of these records, or of a snapshot's if this method is missing.
   */
  comparableState?(): StateSnapshot;
  /**
   * The approximate number of records in a snapshot taken now. It is read often, so keep it cheap.
   * It lets the node skip snapshots that would load no faster than the log they replace.
   */
  readonly snapshotRecords?: number | undefined;
  /** Starts replacing the whole state. The current state keeps serving until `finish`. */
  restore?(): StateRestoration;

  /** Set if the state can keep its data in page files. @internal */
  readonly paged?: PagedState | undefined;
}

/** One record of a snapshot. The first byte of the key is its namespace. */
export interface SnapshotRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Snapshot namespaces, identified by the first byte of a record's key. */
export const SNAPSHOT_NAMESPACE = Object.freeze({
  /** The membership configuration, written by the driver. */
  configuration: 0x01,
  /** Internal state kept alongside the user's state machine, such as instance ids and seals. */
  system: 0x02,
  /** The last record of a backup, a checksum of everything before it. Snapshots do not have it. */
  backupSeal: 0x03,
  /** The first namespace available to the user's state machine. */
  stateMachineFrom: 0x20,
});

/** A frozen state that is read in pieces, so the event loop can run in between. */
export interface StateSnapshot {
  readonly lastApplied: LogIndex;
  /**
   * Returns the next records in a fixed order: about `bytesMax` bytes but at least one record, or
   * none at the end. Any amount of time may pass between calls.
   */
  next(bytesMax: number): readonly SnapshotRecord[];
  /** Releases the frozen state. Idempotent. */
  release(): void;

  /** The size of the files that this state keeps and the current one has given up. @internal */
  readonly pinnedBytes?: number | undefined;

  /**
   * Returns a second reader at the same position, which is valid until the first is released. It
   * may return `undefined`, but not at the start.
   * @internal
   */
  fork?(): StateSnapshot | undefined;
}

/** A new state being built alongside the current one. To abandon it, drop the reference. */
export interface StateRestoration {
  /**
   * Adds the next record, in snapshot order. Its bytes are a view of the received data, so copy
   * anything you keep.
   *
   * @throws EngineError `DATA_CORRUPTION` for a malformed record, or `VERSION_MISMATCH` for an
   *   unknown one
   */
  add(record: SnapshotRecord): void;
  /**
   * Swaps in the new state atomically and in constant time, and updates the machine's
   * `lastApplied`.
   *
   * @throws EngineError `DATA_CORRUPTION` if records are missing, leaving the state unchanged
   */
  finish(lastApplied: LogIndex): void;

  /** The pages of the new state, which may be flushed between two calls of `add`. @internal */
  readonly changedPages?: ChangedPages | undefined;

  /** Gives up the new state's files. It does nothing after `finish`. @internal */
  abandon?(): void;
}
