import { EngineError } from "../../../base/errors.ts";
import type { LogId } from "../../../base/ids.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { openDirectoryRepair } from "../../../store/storage/node/open-file-storage.ts";
import type { DirectoryRepair } from "../../../store/storage/repair/directory-repair.ts";
import { snapshotPieces } from "../../backup/format/snapshot-pieces.ts";
import { makeRestored, newOrigin } from "../backups/restore-directory.ts";
import { bootstrapIdentity } from "../bootstrap/initial-cluster.ts";
import { findObstacles } from "./find-obstacles.ts";
import { loadNewest, type NewestState } from "./load-newest.ts";

export interface RescueOptions {
  /** Allows a directory that has lost entries to damage, or whose node was removed. */
  readonly acceptDataLoss?: boolean;
  /** Called once the directory is locked and read. If it returns false, nothing is changed. */
  readonly isWanted?: (identity: NodeIdentity) => Promise<boolean>;
}

export type Rescue =
  /** The node is the only member already, or `isWanted` declined. */
  | { readonly kind: "unchanged"; readonly identity: NodeIdentity }
  | {
      readonly kind: "rescued";
      readonly identity: NodeIdentity;
      /** The last entry of the old log, which the new cluster includes. */
      readonly last: LogId;
      /** The number of included entries that the node did not know to be committed. */
      readonly unconfirmedEntries: number;
      /** The ids of the other members of the old cluster. */
      readonly formerMembers: readonly number[];
      /** The subdirectory of the data directory that holds the old files. */
      readonly keptIn: string;
      /** The number of keys in damaged pages. Omitted if the rescue did not need such pages. */
      readonly lostKeys?: number;
    };

/**
 * Turns the data directory of a stopped member into that of a new single-node cluster, with every
 * entry of its log (rule: rescue-keeps-tail). A crash leaves either the old or the new directory.
 *
 * @throws EngineError `INVALID_REQUEST` if the directory has no usable data or the rescue needs
 *   `acceptDataLoss`, and the errors of `DataRepair.open`
 */
export async function rescueDirectory(
  dataDir: string,
  options: RescueOptions = {},
): Promise<Rescue> {
  const repair = await openDirectoryRepair(dataDir);
  try {
    const old = repair.findings.identity;
    if (old === undefined) {
      throw refusal(repair, 'its identity is lost; run "d-engine repair" to salvage its data');
    }
    if ((await options.isWanted?.(old)) === false) return { kind: "unchanged", identity: old };
    const newest = await loadNewest(repair, { keepsTail: true });
    if (newest === undefined) {
      throw refusal(repair, "it has no readable entries; rescue a member that has the data");
    }
    if (newest.isAlone) return { kind: "unchanged", identity: old };
    await refuseUnfit(repair, newest, options);
    return await replace(repair, old, newest);
  } finally {
    await repair.close();
  }
}

async function refuseUnfit(
  repair: DirectoryRepair,
  newest: NewestState,
  { acceptDataLoss = false }: RescueOptions,
): Promise<void> {
  if (newest.isCustom) {
    const why = "it has a custom state machine, whose data only your program can read";
    throw refusal(repair, `${why}; start the node, and copy the data with eventual reads`);
  }
  const obstacle = (await findObstacles(repair, newest)).find(
    ({ code }) => code !== "NODE_REMOVED",
  );
  if (obstacle !== undefined) {
    const { code, file, what } = obstacle;
    throw new EngineError(code, `${repair.directory} was not changed: ${file}: ${what}`);
  }
  if (acceptDataLoss) return;
  const advice = 'rescue another member, or run "d-engine rescue --accept-data-loss"';
  if (newest.state.isRemoved) {
    throw refusal(repair, `its node was removed, and lacks all later writes; ${advice}`);
  }
  if (newest.isPartial) {
    const { keys = 0, older = [] } = newest.affected ?? {};
    const count = older.reduce((sum, range) => sum + range.keys, keys);
    const why = `${count} of its keys are in damaged pages ("d-engine repair" lists them)`;
    throw refusal(repair, `${why}; ${advice}`);
  }
  if (repair.findings.state?.isComplete !== true) {
    const { index } = newest.state.meta.lastIncluded;
    throw refusal(repair, `it is damaged, and can be read only up to entry ${index}; ${advice}`);
  }
}

/** Restores the state in place, as the lost members may have issued later revisions. */
async function replace(
  repair: DirectoryRepair,
  { nodeId, clusterId }: NodeIdentity,
  { state, affected, isPartial }: NewestState,
): Promise<Rescue> {
  const known = [state.configuration, state.committedConfiguration].flatMap(
    ({ members, leaving = [] }) => [...members, ...leaving],
  );
  const address = known.find(({ id }) => id === nodeId)?.address ?? "";
  const identity = { ...bootstrapIdentity({ nodeId, address }), origin: newOrigin(clusterId) };
  const last = state.meta.lastIncluded;
  const unconfirmedEntries = Math.max(0, last.index - (repair.stateToLoad?.committed ?? 0));
  const formerMembers = [...new Set(known.map(({ id }) => id))].filter((id) => id !== nodeId);
  const keptIn = await repair.replace(async (prepared) => {
    const options = { segmentBytes: repair.segmentBytes, keepsLeases: true };
    await makeRestored(prepared, identity, () => snapshotPieces(state), options);
  });
  return {
    kind: "rescued",
    identity,
    last,
    unconfirmedEntries,
    formerMembers,
    keptIn,
    ...(isPartial && affected && { lostKeys: affected.keys }),
  };
}

function refusal({ directory }: DirectoryRepair, why: string): EngineError {
  return new EngineError("INVALID_REQUEST", `${directory} was not changed: ${why}`);
}
