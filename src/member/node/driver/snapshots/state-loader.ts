import { EngineError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { countWork } from "../../../../base/work.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import type { SnapshotFile } from "../../../../raft/ports/snapshot-store.ts";
import {
  SNAPSHOT_NAMESPACE,
  type SnapshotRecord,
  type StateRestoration,
} from "../../../../raft/ports/state-machine.ts";
import { CodecError } from "../../../../wire/codec/codec-error.ts";
import { decodeConfigurationRecord } from "../../../../wire/codec/configuration-record.ts";
import { SnapshotDecoder } from "../../../../wire/codec/snapshot-decoder.ts";
import type { Spiller } from "../checkpoints/flush-pages.ts";
import { Pacer } from "./pacer.ts";

export interface LoadSetup {
  readonly file: Pick<SnapshotFile, "pieces"> & {
    readonly label: Pick<SnapshotLabel, "lastIncluded">;
  };
  /** Receives the records. If `undefined`, only the configuration is read. */
  readonly restoration: StateRestoration | undefined;
  readonly spiller?: Spiller | undefined;
  readonly clock: Clock;
  /** Called between slices. Throws if the state is no longer needed. */
  readonly checkWanted: () => void;
  readonly onProgress?: ((bytes: number) => void) | undefined;
}

/**
 * Builds the state from a snapshot in time slices and returns its configuration. The state must not
 * be used until the whole file has been read and verified.
 *
 * @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH`, `STORAGE_IO_ERROR`
 */
export async function loadSnapshot(setup: LoadSetup): Promise<MembershipConfiguration> {
  const { file } = setup;
  const where = `snapshot up to entry ${file.label.lastIncluded.index}`;
  try {
    return await load(setup, where);
  } catch (error) {
    setup.restoration?.abandon?.();
    if (!(error instanceof CodecError)) throw error;
    throw new EngineError("DATA_CORRUPTION", `${where}: ${error.message}`, { cause: error });
  }
}

async function load(setup: LoadSetup, where: string): Promise<MembershipConfiguration> {
  const { file, restoration, spiller, clock, checkWanted, onProgress } = setup;
  const decoder = new SnapshotDecoder();
  const pacer = new Pacer(clock);
  let configuration: MembershipConfiguration | undefined;
  for await (const piece of file.pieces(pieceBytes)) {
    const records = decoder.push(piece);
    countWork("loading a snapshot", records.length + piece.length / 1024);
    for (const record of records) {
      if (isConfiguration(record)) configuration = decodeConfigurationRecord(record.value);
      else restoration?.add(record);
      if (!pacer.spent) continue;
      await pacer.turn();
      checkWanted();
    }
    const pages = restoration?.changedPages;
    if (pages !== undefined && spiller?.isDue(pages)) await spiller.spill(pages);
    checkWanted();
    onProgress?.(decoder.bytes);
  }
  const { term, index } = decoder.end().lastIncluded;
  const { lastIncluded } = file.label;
  if (term !== lastIncluded.term || index !== lastIncluded.index) {
    const message = `${where}: its header (term ${term}, index ${index}) does not match its name`;
    throw new EngineError("DATA_CORRUPTION", message);
  }
  if (configuration === undefined) {
    throw new EngineError("DATA_CORRUPTION", `${where}: the configuration is missing`);
  }
  return configuration;
}

function isConfiguration(record: SnapshotRecord): boolean {
  return record.key[0] === SNAPSHOT_NAMESPACE.configuration;
}

/** The size of one piece, which takes well under a millisecond to decode. */
const pieceBytes = 64 * 1024;
