import {
  encodeConfigurationRecord,
  encodeSnapshotMeta,
  encodeSnapshotRecords,
} from "@d-engine/codec";
import {
  type Clock,
  type LogId,
  type MembershipConfiguration,
  type NodeId,
  SNAPSHOT_NAMESPACE,
} from "@d-engine/core";

interface SnapshotOrigin {
  readonly authorId: NodeId;
  readonly lastIncluded: LogId;
  readonly clock: Pick<Clock, "wallMs">;
}

/** Encodes what precedes the state machine's records in a snapshot or the root of a checkpoint. */
export function snapshotHead(
  { authorId, lastIncluded, clock }: SnapshotOrigin,
  configuration: MembershipConfiguration,
): Uint8Array[] {
  const createdAtMs = Math.max(0, Math.floor(clock.wallMs()));
  const key = Uint8Array.of(SNAPSHOT_NAMESPACE.configuration);
  return [
    encodeSnapshotMeta({ createdAtMs, authorId, lastIncluded }),
    encodeSnapshotRecords([{ key, value: encodeConfigurationRecord(configuration) }]),
  ];
}
