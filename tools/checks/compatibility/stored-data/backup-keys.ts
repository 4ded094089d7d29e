import { readFileSync } from "node:fs";
import { encryptedSource, withoutSeal } from "../../../../src/member/backup/format/backup-file.ts";
import { readSnapshot } from "../../../../src/member/backup/format/read-snapshot.ts";
import { SNAPSHOT_NAMESPACE } from "../../../../src/raft/ports/state-machine.ts";
import { visibleLease } from "../../../../src/store/kv/leases/lease.ts";
import { KvSnapshotReader } from "../../../../src/store/kv/snapshot/store-reader.ts";
import { stringToKey } from "../../../../src/wire/codec/key-string.ts";
import { recordText } from "./store-content.ts";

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
