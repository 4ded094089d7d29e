import { isEngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import {
  SNAPSHOT_NAMESPACE,
  type SnapshotRecord,
  type StateMachine,
} from "../../../raft/ports/state-machine.ts";
import { KV_NAMESPACE } from "../../../store/kv/snapshot/namespaces.ts";
import { KvSnapshotReader } from "../../../store/kv/snapshot/store-reader.ts";
import type { DirectoryRepair } from "../../../store/storage/repair/directory-repair.ts";
import type { ReadableState } from "../../../store/storage/repair/readable-state.ts";
import { readSnapshot } from "../../backup/format/read-snapshot.ts";
import { isOpaque, isSystemCommand } from "../../node/driver/membership/system-command.ts";

/**
 * Whether the directory belongs to a custom state machine, whose data the key-value store would
 * mistake for corruption. The directory does not record its kind of state machine, so the kind is
 * inferred from the commands, or from the snapshot if the log has no commands.
 */
export async function hasCustomState(
  repair: DirectoryRepair,
  state: ReadableState,
): Promise<boolean> {
  if (repair.usesCheckpoint(state)) return false;
  let hasOpaque = false;
  for await (const entries of repair.everyEntry()) {
    for (const { payload } of entries) {
      if (payload.kind !== "command" || isSystemCommand(payload.command)) continue;
      if (!isOpaque(payload.command)) return false;
      hasOpaque = true;
    }
  }
  if (hasOpaque || state.snapshot === undefined) return hasOpaque;
  const file = await repair.snapshots(state).open(state.snapshot.lastIncluded);
  try {
    for await (const { records } of readSnapshot(file.pieces(pieceBytes))) {
      if (records.some(isKvBoundary)) return false;
    }
    return true;
  } catch (error) {
    if (isUnreadable(error)) return false;
    throw error;
  } finally {
    await file.close();
  }
}

/** Whether the record is the first or the last of a key-value snapshot. */
function isKvBoundary(record: SnapshotRecord): boolean {
  const [namespace = 0] = record.key;
  if (record.key.length !== 1 || namespace < SNAPSHOT_NAMESPACE.stateMachineFrom) return false;
  try {
    return namespace === KV_NAMESPACE.end || new KvSnapshotReader().read(record).kind === "state";
  } catch (error) {
    if (isUnreadable(error)) return false;
    throw error;
  }
}

/** Whether `error` means that stored data is corrupt or from a newer version. */
export function isUnreadable(error: unknown): boolean {
  return isEngineError(error, "DATA_CORRUPTION") || isEngineError(error, "VERSION_MISMATCH");
}

/** A no-op stand-in for a custom state machine, so that the rest of the data can be checked. */
export function ignoringMachine(): StateMachine<void> {
  let lastApplied = 0 as LogIndex;
  const advance = (index: LogIndex): void => {
    lastApplied = index;
  };
  const ignore = (): void => undefined;
  return {
    get lastApplied() {
      return lastApplied;
    },
    validate: ignore,
    apply: advance,
    skip: advance,
    snapshot: () => ({ lastApplied, next: () => [], release: ignore }),
    restore: () => ({ add: ignore, finish: advance }),
  };
}

const pieceBytes = 256 * 1024;
