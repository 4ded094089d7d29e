import { EngineError, type SnapshotRecord } from "@d-engine/core";
import { KV_NAMESPACE } from "./namespaces.js";
import { encodeStoreEnd, encodeStoreState, withoutHistory } from "./store-codec.js";
import { KvSnapshotReader } from "./store-reader.js";

/**
 * The amount by which a restore raises the backup's revision. The original cluster cannot have
 * advanced this far since the backup, so no revision or fencing token is ever reused.
 */
export const RESTORED_REVISION_GAP = 1_000_000_000;

/**
 * Converts a backup's store records for a new cluster (rule: restore-as-new-cluster). The revision
 * rises by `RESTORED_REVISION_GAP` and all history is dropped. Leases, sessions and keys with a
 * lease are dropped too, so that an expired lock does not come back. Users, roles and passwords are
 * kept.
 *
 * Use one instance per backup. The remaining key records pass through unchanged.
 */
export class KvBackupTransform {
  readonly #reader = new KvSnapshotReader();
  #keys = 0;
  #droppedKeys = 0;

  /** The number of keys dropped so far because they have a lease or expire. */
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
      const revision = raised(part.revision);
      return {
        key: Uint8Array.of(KV_NAMESPACE.state),
        value: encodeStoreState({ revision, ...withoutHistory(revision) }),
      };
    }
    if (part.kind === "end") {
      return { key: Uint8Array.of(KV_NAMESPACE.end), value: encodeStoreEnd(this.#keys) };
    }
    if (part.kind === "auth") return record;
    if (part.kind !== "record") return undefined;
    if (part.record.lease !== 0) {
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
}

function raised(revision: number): number {
  const sum = revision + RESTORED_REVISION_GAP;
  if (Number.isSafeInteger(sum)) return sum;
  throw new EngineError(
    "DATA_CORRUPTION",
    `the backup's revision ${revision} is too large to be raised by ${RESTORED_REVISION_GAP}`,
  );
}
