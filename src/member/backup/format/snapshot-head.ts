import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { SNAPSHOT_NAMESPACE } from "../../../raft/ports/state-machine.ts";
import { KvSnapshotReader } from "../../../store/kv/snapshot/store-reader.ts";
import { decodeConfigurationRecord } from "../../../wire/codec/configuration-record.ts";
import type { SnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { corrupt } from "./corrupt.ts";
import { orCorrupt, readSnapshot, type SnapshotPieces } from "./read-snapshot.ts";

export interface SnapshotHead {
  readonly meta: SnapshotMeta;
  readonly revision: number;
  readonly configuration: MembershipConfiguration | undefined;
}

/** Reads only the start of a snapshot of the key-value store, without verifying its checksum. */
export async function readSnapshotHead(pieces: SnapshotPieces): Promise<SnapshotHead> {
  let configuration: MembershipConfiguration | undefined;
  for await (const { meta, records } of readSnapshot(pieces)) {
    const members = records.find(({ key }) => key[0] === SNAPSHOT_NAMESPACE.configuration);
    if (members) configuration = orCorrupt(() => decodeConfigurationRecord(members.value));
    const first = records.find(({ key }) => key[0]! >= SNAPSHOT_NAMESPACE.stateMachineFrom);
    const part = first && new KvSnapshotReader().read(first);
    if (part?.kind === "state") return { meta, revision: part.revision, configuration };
  }
  return corrupt("the backup", "has no key-value store");
}
