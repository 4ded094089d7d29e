import type { LogId, NodeId } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import { SNAPSHOT_NAMESPACE } from "../../../../raft/ports/state-machine.ts";
import { encodeConfigurationRecord } from "../../../../wire/codec/configuration-record.ts";
import { encodeSnapshotMeta } from "../../../../wire/codec/snapshot-meta.ts";
import { encodeSnapshotRecords } from "../../../../wire/codec/snapshot-records.ts";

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
