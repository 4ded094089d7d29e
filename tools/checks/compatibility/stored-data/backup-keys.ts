import { readFileSync } from "node:fs";
import { stringToKey } from "@d-engine/codec";
import { SNAPSHOT_NAMESPACE } from "@d-engine/core";
import { KvSnapshotReader, visibleLease } from "@d-engine/kv";
import {
  encryptedSource,
  withoutSeal,
} from "../../../../packages/backup/src/format/backup-file.js";
import { readSnapshot } from "../../../../packages/backup/src/format/read-snapshot.js";
import { recordText } from "./store-content.js";

/** A key that a restore must keep until `endsMs`, a Unix time that may be infinite. */
export interface BackupKey {
  /** Formatted by `recordText`. */
  readonly text: string;
  readonly endsMs: number;
}

/** Lists the keys in a backup that are not attached to a granted lease, in order. */
export async function readBackupKeys(file: string, backupKey?: string): Promise<BackupKey[]> {
  const pieces = (await encryptedSource(file, backupKey))?.read() ?? [readFileSync(file)];
  const reader = new KvSnapshotReader();
  const keys: { text: string; lease: number }[] = [];
  const ends = new Map([[0, Number.POSITIVE_INFINITY]]);
  let stampMs = 0;
  for await (const { meta, records } of readSnapshot(withoutSeal(pieces))) {
    for (const record of records) {
      if (record.key[0]! < SNAPSHOT_NAMESPACE.stateMachineFrom) continue;
      const read = reader.read(record);
      if (read.kind === "record" && visibleLease(read.record.lease) === 0) {
        const text = recordText({ ...read.record, key: stringToKey(read.key), lease: 0 });
        keys.push({ text, lease: read.record.lease });
      }
      if (read.kind !== "leases") continue;
      if (read.part.kind === "leaseState") stampMs = read.part.clock.nowMs;
      if (read.part.kind !== "lease") continue;
      const { id, deadlineMs, wallClock } = read.part.lease;
      ends.set(id, wallClock ? deadlineMs : meta.createdAtMs + deadlineMs - stampMs);
    }
  }
  return keys.map(({ text, lease }) => ({ text, endsMs: ends.get(lease)! }));
}
