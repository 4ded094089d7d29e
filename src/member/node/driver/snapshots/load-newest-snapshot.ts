import { EngineError } from "../../../../base/errors.ts";
import type { LogIndex } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import type { CheckpointReader } from "../../../../raft/ports/page-store.ts";
import type { SnapshotFile } from "../../../../raft/ports/snapshot-store.ts";
import type { StateMachine, StateRestoration } from "../../../../raft/ports/state-machine.ts";
import type { OpenedStorage, RecoveryProgress } from "../../../../raft/ports/storage-engine.ts";
import type { Spiller } from "../checkpoints/flush-pages.ts";
import { snapshotFailure } from "../recovery/stored-damage.ts";
import { loadSnapshot } from "./state-loader.ts";

export interface LoadNewestSetup {
  readonly storage: Pick<OpenedStorage, "identity" | "snapshots"> & {
    /** Without a log, the checkpoint is always used. */
    readonly log?: Pick<OpenedStorage["log"], "recovered">;
    readonly pages?: CheckpointReader | undefined;
  };
  readonly spiller?: Spiller | undefined;
  readonly stateMachine: StateMachine<unknown>;
  readonly clock: Clock;
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The index after which the log must be replayed, and the configuration at that index. */
export interface CoveredBySnapshot {
  readonly index: LogIndex;
  readonly configuration: MembershipConfiguration;
}

/**
 * Loads the checkpoint, if the log continues from it, or else the newest snapshot. A persistent
 * state machine that is ahead of the snapshot needs only its configuration.
 *
 * @throws EngineError `INVALID_REQUEST` when the state machine cannot load a snapshot that it
 *   needs, `DATA_CORRUPTION`, `VERSION_MISMATCH`, `STORAGE_IO_ERROR`
 */
export async function loadNewestSnapshot(setup: LoadNewestSetup): Promise<CoveredBySnapshot> {
  const { storage, stateMachine } = setup;
  const label = storage.snapshots?.newest;
  const checkpoint = storage.pages?.newest;
  if (checkpoint !== undefined && checkpoint.index >= (storage.log?.recovered.base.index ?? 0)) {
    return { index: checkpoint.index, configuration: await loadCheckpoint(setup, storage.pages!) };
  }
  if (storage.snapshots === undefined || label === undefined) {
    return { index: 0 as LogIndex, configuration: storage.identity.bootstrap };
  }
  const { index } = label.lastIncluded;
  const isNeeded = stateMachine.lastApplied < index;
  if (isNeeded && stateMachine.restore === undefined) {
    throw new EngineError(
      "INVALID_REQUEST",
      `the storage contains a snapshot up to entry ${index}, but the state machine has no ` +
        "restore() to load it; implement restore(), or start the node with an empty directory",
    );
  }
  const file = await storage.snapshots.open(label.lastIncluded);
  try {
    return {
      index,
      configuration: await load(setup, file, isNeeded ? stateMachine.restore?.() : undefined),
    };
  } catch (error) {
    // A flipped bit can cause any error, so verify the checksum to report the real cause.
    if (setup.signal?.aborted === true) throw error;
    for await (const _ of file.pieces(pieceBytes));
    throw snapshotFailure(file, error);
  } finally {
    await file.close();
  }
}

async function loadCheckpoint(
  setup: LoadNewestSetup,
  pages: CheckpointReader,
): Promise<MembershipConfiguration> {
  const { paged } = setup.stateMachine;
  if (paged === undefined) {
    const message =
      "the storage holds the key-value store, which a custom state machine cannot load; " +
      "start the node with another directory";
    throw new EngineError("INVALID_REQUEST", message);
  }
  const root = await pages.openRoot();
  try {
    return await load(setup, root, paged.restore());
  } catch (error) {
    throw snapshotFailure(root, error);
  }
}

async function load(
  setup: LoadNewestSetup,
  file: SnapshotFile,
  restoration: StateRestoration | undefined,
): Promise<MembershipConfiguration> {
  const { stateMachine, clock, onProgress, signal } = setup;
  const { lastIncluded, bytes: total } = file.label;
  let reportedMs = clock.nowMs();
  const configuration = await loadSnapshot({
    file,
    restoration,
    spiller: setup.spiller,
    clock,
    checkWanted: () => signal?.throwIfAborted(),
    onProgress: (done) => {
      const nowMs = clock.nowMs();
      if (nowMs - reportedMs < progressEveryMs && done < total) return;
      reportedMs = nowMs;
      onProgress?.({ phase: "snapshot", done, total, unit: "bytes" });
    },
  });
  checkMembers(configuration, lastIncluded.index);
  if (restoration !== undefined) {
    restoration.finish(lastIncluded.index);
    stateMachine.configured?.(configuration);
  }
  return configuration;
}

function checkMembers({ logId, members }: MembershipConfiguration, lastIndex: LogIndex): void {
  if (logId.index > lastIndex) {
    const message = `its configuration is from entry ${logId.index}, but its last entry is ${lastIndex}`;
    throw new EngineError("DATA_CORRUPTION", message);
  }
  if (members.some(({ status }) => status === "active")) return;
  throw new EngineError("DATA_CORRUPTION", "its configuration has no voters");
}

const progressEveryMs = 250;
const pieceBytes = 256 * 1024;
