import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { SNAPSHOT_NAMESPACE, type StateMachine } from "../../../raft/ports/state-machine.ts";
import { encodeConfigurationRecord } from "../../../wire/codec/configuration-record.ts";
import { encodeSnapshotMeta, type SnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { encodeSnapshotRecords } from "../../../wire/codec/snapshot-records.ts";
import { nextTurn } from "./offline-pages.ts";

/** A state that can be written as a snapshot without a running node. */
export interface OfflineState {
  readonly meta: SnapshotMeta;
  readonly configuration: MembershipConfiguration;
  readonly stateMachine: Required<Pick<StateMachine, "snapshot">>;
}

/** Encodes the state as a snapshot file, piece by piece. The output is deterministic. */
export async function* snapshotPieces(state: OfflineState): AsyncGenerator<Uint8Array> {
  const { meta, configuration, stateMachine } = state;
  const key = Uint8Array.of(SNAPSHOT_NAMESPACE.configuration);
  yield encodeSnapshotMeta(meta);
  yield encodeSnapshotRecords([{ key, value: encodeConfigurationRecord(configuration) }]);
  const frozen = stateMachine.snapshot();
  try {
    for (let count = 1; ; count++) {
      if (count % piecesPerTurn === 0) await nextTurn();
      const records = frozen.next(pieceBytes);
      if (records.length === 0) return;
      yield encodeSnapshotRecords(records);
    }
  } finally {
    frozen.release();
  }
}

const pieceBytes = 64 * 1024;
const piecesPerTurn = 64;
