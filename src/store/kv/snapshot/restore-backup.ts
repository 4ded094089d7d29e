import { EngineError } from "../../../base/errors.ts";
import type { SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { type Lease, visibleLease } from "../leases/lease.ts";
import { encodeLease } from "../leases/lease-codec.ts";
import type { LeasePart } from "../leases/lease-snapshot-reader.ts";
import { KV_NAMESPACE } from "./namespaces.ts";
import { encodeStoreEnd, encodeStoreState, withoutHistory } from "./store-codec.ts";
import { KvSnapshotReader } from "./store-reader.ts";

/**
 * The amount by which `KvBackupTransform` raises the backup's revision by default. The original
 * cluster cannot have advanced this far since the backup.
 */
export const RESTORED_REVISION_GAP = 1_000_000_000;

/** Options for `KvBackupTransform`. */
export interface KvBackupTransformOptions {
  /**
   * When the store had the backup's state, in Unix milliseconds. A key with a TTL then ends at the
   * wall-clock time at which it would have ended in that store.
   * @defaultValue 0, for unknown: such a key keeps the cluster time that it had left
   */
  readonly createdAtMs?: number | undefined;
  /**
   * Returns the restored store's revision, which must exceed the backup's.
   * @defaultValue adds `RESTORED_REVISION_GAP`
   */
  readonly raise?: ((revision: number) => number) | undefined;
  /**
   * Keeps granted leases, their keys and sessions too, for a state that was current a moment ago.
   * @defaultValue false
   */
  readonly keepsLeases?: boolean | undefined;
}

/**
 * Converts a backup's store records for a new cluster (rule: restore-as-new-cluster). The revision
 * rises and all history is dropped. Granted leases, their keys and sessions are dropped too, so that
 * a released lock does not come back. Keys with their own TTL or end time are kept, and so are
 * users, roles and passwords.
 *
 * Use one instance per backup. The remaining key records pass through unchanged.
 */
export class KvBackupTransform {
  readonly #reader = new KvSnapshotReader();
  readonly #createdAtMs: number;
  readonly #raise: (revision: number) => number;
  readonly #keepsLeases: boolean;
  /** The backup's newest timestamp, in cluster time. */
  #stampMs = 0;
  #keys = 0;
  #droppedKeys = 0;

  constructor(options: KvBackupTransformOptions = {}) {
    const { createdAtMs = 0, raise = addGap, keepsLeases = false } = options;
    this.#keepsLeases = keepsLeases;
    this.#createdAtMs = createdAtMs;
    this.#raise = raise;
  }

  /** The number of keys dropped so far because they are attached to a granted lease. */
  get droppedKeys(): number {
    return this.#droppedKeys;
  }

  /**
   * Returns the replacement for the backup's next record, or `undefined` to drop it.
   *
   * @throws EngineError `VERSION_MISMATCH` or `DATA_CORRUPTION`, like a snapshot restore
   */
  next(record: SnapshotRecord): SnapshotRecord | undefined {
    const part = this.#reader.read(record);
    if (part.kind === "state") {
      const revision = this.#raised(part.revision);
      return {
        key: Uint8Array.of(KV_NAMESPACE.state),
        value: encodeStoreState({ revision, ...withoutHistory(revision) }),
      };
    }
    if (part.kind === "end") {
      return { key: Uint8Array.of(KV_NAMESPACE.end), value: encodeStoreEnd(this.#keys) };
    }
    if (part.kind === "auth") return record;
    if (part.kind === "leases") return this.#leaseRecord(part.part, record);
    if (part.kind !== "record") return undefined;
    if (visibleLease(part.record.lease) !== 0 && !this.#keepsLeases) {
      this.#droppedKeys++;
      return undefined;
    }
    this.#keys++;
    return record;
  }

  /** @throws EngineError `DATA_CORRUPTION` if the backup is truncated */
  end(): void {
    this.#reader.checkComplete();
  }

  #raised(revision: number): number {
    const raised = this.#raise(revision);
    if (Number.isSafeInteger(raised) && raised > revision) return raised;
    const message = `the backup's revision ${revision} cannot be raised to ${raised}`;
    throw new EngineError("DATA_CORRUPTION", message);
  }

  /** Keeps the implicit leases, and the clock and counter that their deadlines and IDs rely on. */
  #leaseRecord(part: LeasePart, record: SnapshotRecord): SnapshotRecord | undefined {
    if (part.kind === "leaseState") {
      // Only the history refers to an ended lease.
      if (part.ended !== undefined) return undefined;
      this.#stampMs = part.clock.nowMs;
      return record;
    }
    if (part.kind !== "lease" || !part.lease.own) return this.#keepsLeases ? record : undefined;
    if (part.lease.wallClock || this.#createdAtMs === 0) return record;
    return { key: record.key, value: this.#onWallClock(part.lease) };
  }

  /**
   * Cluster time does not advance in a backup, so a TTL would ignore the backup's age. The newest
   * timestamp is never ahead of the cluster time at `createdAtMs`, so the key does not end early.
   */
  #onWallClock(lease: Lease): Uint8Array {
    const deadlineMs = this.#createdAtMs + Math.max(0, lease.deadlineMs - this.#stampMs);
    return encodeLease({ ttlMs: 0, deadlineMs, session: false, wallClock: true });
  }
}

function addGap(revision: number): number {
  return revision + RESTORED_REVISION_GAP;
}
