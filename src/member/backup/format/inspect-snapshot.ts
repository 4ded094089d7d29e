import { EngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import { assertNever } from "../../../base/invariant.ts";
import { isOneOf } from "../../../client/api/arguments/checks.ts";
import { declareOptions } from "../../../client/api/arguments/declare-call.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { SNAPSHOT_NAMESPACE, type SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { KvSnapshotReader } from "../../../store/kv/snapshot/store-reader.ts";
import { decodeConfigurationRecord } from "../../../wire/codec/configuration-record.ts";
import { SNAPSHOT_FORMAT, type SnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { readAlarmRecord, readSystemRecord } from "../../node/members/system-records.ts";
import { isSecrets, type ReadBackupOptions, withoutSeal } from "./backup-file.ts";
import { BackupKey } from "./backup-key.ts";
import { decryptedIfNeeded } from "./encryption.ts";
import {
  orCorrupt,
  readSnapshot,
  type SnapshotPart,
  type SnapshotPieces,
} from "./read-snapshot.ts";

/** The result of `inspectSnapshot`. */
export interface SnapshotSummary {
  readonly format: number;
  readonly meta: SnapshotMeta;
  /** The size of the snapshot in bytes. For a backup, this excludes the trailing checksum. */
  readonly bytes: number;
  readonly records: number;
  /** Record counts and sizes per namespace, in ascending order. */
  readonly namespaces: readonly NamespaceSummary[];
  /** The cluster membership, or `undefined` if the snapshot has none. */
  readonly configuration: MembershipConfiguration | undefined;
  /** The instance id of each member's data directory, by node id, once a leader has recorded it. */
  readonly instances: ReadonlyMap<NodeId, string>;
  /** A summary of the key-value store, or `undefined` for a custom state machine. */
  readonly store: StoreSummary | undefined;
}

/** A summary of one namespace: the records whose keys start with the same byte. */
export interface NamespaceSummary {
  readonly namespace: number;
  readonly records: number;
  /** The total size of the keys and values, excluding framing. */
  readonly bytes: number;
}

/** A summary of the key-value store in a snapshot. */
export interface StoreSummary {
  readonly revision: number;
  /** The oldest revision that can be read. */
  readonly oldestRevision: number;
  readonly keys: number;
  /** The total size of all keys and values. */
  readonly bytes: number;
  /** The number of events in the retained history. */
  readonly events: number;
  /** The number of leases, including the implicit leases of keys with a TTL. */
  readonly leases: number;
  /** The number of client sessions. Each is also counted as a lease. */
  readonly sessions: number;
  readonly users: number;
  readonly roles: number;
}

export interface InspectSnapshotOptions extends ReadBackupOptions {
  /**
   * The kind of state machine that wrote the snapshot. `custom` records are counted but not
   * decoded.
   * @defaultValue "keyValue"
   */
  readonly stateMachine?: "keyValue" | "custom";
}

const checkInspectSnapshot = declareOptions<InspectSnapshotOptions>("inspectSnapshot", {
  stateMachine: isOneOf("keyValue", "custom"),
  backupKey: isSecrets,
});

/**
 * Summarizes a snapshot or backup, validating as much as is possible without restoring it. Holds
 * only one piece in memory at a time.
 *
 * Rejects with `DATA_CORRUPTION` if the input is not a valid snapshot, `VERSION_MISMATCH` if it
 * needs a newer version, or `INVALID_REQUEST` if it is encrypted and `backupKey` is missing or wrong.
 *
 * @example
 * import { createReadStream } from "node:fs";
 *
 * const { store } = await inspectSnapshot(createReadStream("backup.snapshot"));
 * console.log(`${store?.keys} keys of revision ${store?.revision}`);
 */
export async function inspectSnapshot(
  pieces: SnapshotPieces,
  options: InspectSnapshotOptions = {},
): Promise<SnapshotSummary> {
  checkInspectSnapshot(options);
  const plain = decryptedIfNeeded(pieces, new BackupKey(options.backupKey), "the backup");
  return await summaryOf(withoutSeal(plain), options.stateMachine ?? "keyValue");
}

/** Implements `inspectSnapshot`, for a snapshot without a seal. `onPart` sees what is read. */
export async function summaryOf(
  pieces: SnapshotPieces,
  stateMachine: "keyValue" | "custom",
  onPart?: (part: SnapshotPart) => void,
): Promise<SnapshotSummary> {
  const findings = new Findings(stateMachine);
  let head: { readonly meta: SnapshotMeta; readonly bytes: number } | undefined;
  for await (const part of readSnapshot(pieces)) {
    head = part;
    for (const record of part.records) findings.take(record);
    onPart?.(part);
  }
  // `readSnapshot` has already thrown if the header was missing.
  const { meta, bytes } = head as NonNullable<typeof head>;
  return { format: SNAPSHOT_FORMAT, meta, bytes, ...findings.end() };
}

class Findings {
  readonly #store: KvSnapshotReader | undefined;
  readonly #namespaces = new Map<number, { records: number; bytes: number }>();
  readonly #instances = new Map<NodeId, string>();
  #configuration: MembershipConfiguration | undefined;
  readonly #found: { -readonly [Name in keyof StoreSummary]: number } = {
    revision: 0,
    oldestRevision: 0,
    keys: 0,
    bytes: 0,
    events: 0,
    leases: 0,
    sessions: 0,
    users: 0,
    roles: 0,
  };
  #records = 0;

  constructor(stateMachine: "keyValue" | "custom") {
    this.#store = stateMachine === "keyValue" ? new KvSnapshotReader() : undefined;
  }

  take(record: SnapshotRecord): void {
    const namespace = record.key[0]!;
    this.#count(namespace, record.key.length + record.value.length);
    if (namespace === SNAPSHOT_NAMESPACE.configuration) this.#takeConfiguration(record);
    else if (namespace === SNAPSHOT_NAMESPACE.system) this.#takeSystem(record);
    else this.#takeStore(record);
  }

  end(): Omit<SnapshotSummary, "format" | "meta" | "bytes"> {
    this.#store?.checkComplete();
    return {
      records: this.#records,
      namespaces: [...this.#namespaces]
        .map(([namespace, counts]) => ({ namespace, ...counts }))
        .sort((a, b) => a.namespace - b.namespace),
      configuration: this.#configuration,
      instances: this.#instances,
      store: this.#store === undefined ? undefined : this.#found,
    };
  }

  #count(namespace: number, bytes: number): void {
    const before = this.#namespaces.get(namespace) ?? { records: 0, bytes: 0 };
    this.#namespaces.set(namespace, {
      records: before.records + 1,
      bytes: before.bytes + bytes,
    });
    this.#records++;
  }

  #takeConfiguration({ value }: SnapshotRecord): void {
    if (this.#configuration !== undefined) {
      throw new EngineError("DATA_CORRUPTION", "the snapshot has two configurations");
    }
    this.#configuration = orCorrupt(() => decodeConfigurationRecord(value));
  }

  #takeSystem(record: SnapshotRecord): void {
    if (readAlarmRecord(record) !== undefined) return;
    const read = readSystemRecord(record);
    if (read.kind === "instance") this.#instances.set(read.nodeId, read.instanceId);
  }

  #takeStore(record: SnapshotRecord): void {
    const part = this.#store?.read(record);
    const found = this.#found;
    switch (part?.kind) {
      case "state":
        found.revision = part.revision;
        found.oldestRevision = part.oldestRevision;
        break;
      case "record":
        found.keys++;
        found.bytes += part.key.length + part.record.value.length;
        break;
      case "event":
        found.events++;
        break;
      case "leases":
        if (part.part.kind === "lease") found.leases++;
        if (part.part.kind === "session") found.sessions++;
        break;
      case "auth":
        if (part.part.kind === "user") found.users++;
        if (part.part.kind === "role") found.roles++;
        break;
      case "end":
      case undefined:
        break;
      default:
        assertNever(part);
    }
  }
}
