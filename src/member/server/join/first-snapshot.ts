import { isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type {
  NodeIdentity,
  OpenedStorage,
  RecoveryProgress,
} from "../../../raft/ports/storage-engine.ts";
import {
  checkSpaceToReceive,
  type TransferDisk,
} from "../../node/driver/snapshots/transfer-space.ts";
import { FEATURE_LEVEL } from "../../node/kv-node/feature-gate.ts";
import type { PeerProof } from "../../node/members/peer-proof.ts";
import type { PullProgress } from "../peers/snapshot-pull.ts";
import { pullSnapshot } from "../peers/snapshot-puller.ts";
import type { Dial } from "../wire/dial.ts";

export interface FirstSnapshotOptions {
  readonly storage: OpenedStorage;
  /** `host:port` of the members to try, starting with the leader if it is known. */
  readonly endpoints: readonly string[];
  readonly state?: TransferDisk["state"];
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
  readonly logger: Logger;
  readonly dial: Dial;
  /** The cluster secret, if any. This node and the leader must both prove that they know it. */
  readonly secret?: PeerProof | undefined;
  readonly signal?: AbortSignal | undefined;
  /** @defaultValue the system clock */
  readonly clock?: Clock;
}

/** Whether the node has been admitted to a cluster but has no log or snapshot yet. */
export function beginsEmpty({ identity, log, snapshots }: OpenedStorage): boolean {
  if (identity.joinedAt === 0 || snapshots === undefined) return false;
  return log.recovered.last.index === 0 && snapshots.newest === undefined;
}

/**
 * Downloads the leader's latest snapshot before a new member starts, so that the transfer does not
 * hold up the cluster. Resolves to true if a snapshot was stored; reopening the storage installs
 * it. If the download fails, the node starts anyway and the leader sends one later.
 */
export async function pullFirstSnapshot(options: FirstSnapshotOptions): Promise<boolean> {
  const { storage, state, logger, signal, onProgress } = options;
  const { snapshots } = storage;
  const [first, ...others] = options.endpoints;
  if (snapshots === undefined || first === undefined) return false;
  const { clusterId, nodeId, instanceId }: NodeIdentity = storage.identity;
  const identity = { clusterId, nodeId, instanceId, featureLevel: FEATURE_LEVEL };
  const onChunk = ({ label, bytes: done }: PullProgress): void => {
    checkSpaceToReceive({ state }, label, done);
    onProgress?.({ phase: "snapshot", done, total: label.bytes, unit: "bytes", isReceiving: true });
  };
  try {
    const endpoints = [first, ...others] as const;
    const label = await pullSnapshot({ ...options, endpoints, identity, snapshots, onChunk });
    return label !== undefined;
  } catch (error) {
    // After a failed write the disk contents are unknown, so the node must not start.
    if (signal?.aborted || isEngineError(error, "STORAGE_IO_ERROR")) throw error;
    const reason = error instanceof Error ? error.message : String(error);
    logger.warn(`starting without a snapshot; the leader will send one later: ${reason}`);
    return false;
  }
}
