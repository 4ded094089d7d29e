import { sealedBackup } from "@d-engine/client/internal";
import { EngineError, type LogIndex, type Member, type NodeIdentity } from "@d-engine/core";
import { type DirectoryRepair, openDirectoryRepair } from "@d-engine/storage";
import { bootstrapIdentity } from "../bootstrap/initial-cluster.js";
import { forgetPendingJoin } from "../join/pending-join.js";
import { inspectSnapshot } from "../snapshots/inspect-snapshot.js";
import { restoreBackup } from "../snapshots/restore-backup.js";
import { makeRestored } from "../snapshots/restore-directory.js";
import { snapshotPieces } from "../snapshots/snapshot-pieces.js";
import { findObstacles } from "./find-obstacles.js";
import { loadNewest, type NewestState } from "./load-newest.js";
import type { LoadedState } from "./load-state.js";
import type { LostEntries, ReadableContent, Remedy, RepairReport } from "./repair-report.js";

/** What a repair has done. */
export interface Repaired {
  /** Directory within the data directory that has everything that was taken away. */
  readonly keptIn: string;
}

/**
 * The data directory of a key-value node that is not running, with its damages and the ways out.
 * Opening changes nothing. Nothing is ever removed: what is taken away is set aside.
 *
 * @example
 * await using repair = await DataRepair.open("./data");
 * if (repair.report.remedy === "mend") await repair.apply({ acceptDataLoss: false });
 */
export class DataRepair implements AsyncDisposable {
  readonly report: RepairReport;
  readonly #repair: DirectoryRepair;
  readonly #loaded: LoadedState | undefined;

  private constructor(repair: DirectoryRepair, report: RepairReport, loaded?: LoadedState) {
    this.#repair = repair;
    this.report = report;
    this.#loaded = loaded;
  }

  /**
   * Takes a data directory, reads all of it and tries a start on it in memory.
   *
   * @throws EngineError `DATA_DIR_LOCKED` while a node runs on it, `INVALID_REQUEST` where there is
   *   no data, `VERSION_MISMATCH` for that of a newer version, `STORAGE_PERMISSION_DENIED` for a
   *   file that this user cannot read
   */
  static async open(dataDir: string): Promise<DataRepair> {
    const repair = await openDirectoryRepair(dataDir);
    try {
      const loaded = await loadNewest(repair);
      const state = loaded?.isCustom === false ? loaded.state : undefined;
      return new DataRepair(repair, await reportOf(repair, loaded), state);
    } catch (error) {
      await repair.close();
      throw error;
    }
  }

  /**
   * A backup of the newest state that can be read, for `d-engine snapshot restore`; of a member of a
   * cluster up to the newest entry that it knows to be committed.
   */
  async *salvage(): AsyncGenerator<Uint8Array, void> {
    if (this.#loaded === undefined) throw this.#refusal("no state can be read in it");
    yield* sealedBackup(snapshotPieces(this.#loaded), undefined);
  }

  /**
   * Does what `report.remedy` says, where the directory can be repaired in its place.
   *
   * @throws EngineError `INVALID_REQUEST` when it cannot, or not without a loss that was not accepted
   */
  async apply({ acceptDataLoss }: { readonly acceptDataLoss: boolean }): Promise<Repaired> {
    const { remedy, members } = this.report;
    this.#refuseObstacles();
    switch (remedy) {
      case "none":
        throw this.#refusal("nothing in it is damaged");
      case "mend":
        return { keptIn: await this.#repair.mend({ isAlone: members.length === 1 }) };
      case "goBack":
        if (acceptDataLoss) return { keptIn: await this.#goBack() };
        throw this.#refusal("acknowledged writes would be lost: say that you accept that");
      case "rejoin":
        if (this.#isRemoved)
          throw this.#refusal("a node that was removed has to join its cluster again");
        throw this.#refusal("a member of a cluster that has lost entries has to join it anew");
      case "salvage":
        throw this.#refusal("nobody knows who else was a member: salvage it, and restore that");
      case "nothingLeft":
        throw this.#refusal("no state can be read in it");
    }
  }

  /**
   * Sets everything aside, so that a node can join, or begin, in this directory.
   *
   * @throws EngineError `INVALID_REQUEST` when nothing is damaged, and for a node that is, or may be,
   *   alone, unless the loss is accepted
   */
  async reset({ acceptDataLoss }: { readonly acceptDataLoss: boolean }): Promise<Repaired> {
    const { remedy, members, dataDir } = this.report;
    this.#refuseObstacles();
    if (remedy === "none") throw this.#refusal("nothing in it is damaged");
    if (members.length < 2 && !this.#isRemoved && !acceptDataLoss) {
      throw this.#refusal(
        "no other member is known that has the data: say that you accept the loss",
      );
    }
    const keptIn = await this.#repair.reset();
    await forgetPendingJoin(dataDir);
    return { keptIn };
  }

  close(): Promise<void> {
    return this.#repair.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Restores the newest readable state in place, as a backup would be (rule R19): what was lost may
   * have given out revisions and fencing tokens, which must not come again.
   */
  async #goBack(): Promise<string> {
    const state = this.#loaded;
    const own = state?.configuration.members[0];
    if (state === undefined || own === undefined) throw this.#refusal("no state can be read in it");
    const identity = bootstrapIdentity({ nodeId: own.id, address: own.address });
    const { segmentBytes } = this.#repair;
    return this.#repair.replace((dataDir) =>
      makeRestored(dataDir, identity, () => snapshotPieces(state), { segmentBytes }),
    );
  }

  get #isRemoved(): boolean {
    return this.report.obstacles?.some(({ code }) => code === "NODE_REMOVED") === true;
  }

  /** The repair could fail halfway, and the node would not start after it anyway. */
  #refuseObstacles(): void {
    const { dataDir, obstacles } = this.report;
    const obstacle = obstacles?.find(({ code }) => code !== "NODE_REMOVED");
    if (obstacle === undefined) return;
    const { code, file, what } = obstacle;
    throw new EngineError(code, `${dataDir} was not changed: ${file}: ${what}`);
  }

  #refusal(why: string): EngineError {
    return new EngineError("INVALID_REQUEST", `${this.report.dataDir} was not changed: ${why}`);
  }
}

async function reportOf(
  repair: DirectoryRepair,
  loaded: NewestState | undefined,
): Promise<RepairReport> {
  const { identity, damages, hasConflict, log, snapshots } = repair.findings;
  const judged = [
    ...snapshots.good.map(({ lastIncluded }) => ({ lastIncluded, isDamaged: false })),
    ...snapshots.damaged.map(({ lastIncluded }) => ({ lastIncluded, isDamaged: true })),
  ].sort((a, b) => a.lastIncluded.index - b.lastIncluded.index);
  const readable = log.stretches.flatMap(({ map, isPlaced }) => {
    if (map === undefined || !isPlaced || map.last.index === map.base.index) return [];
    return { first: (map.base.index + 1) as LogIndex, last: map.last };
  });
  const remedy = remedyOf(repair, loaded);
  const obstacles = await findObstacles(repair, loaded);
  const isSound = damages.length === 0;
  const newest = Math.max(
    log.commitIndex,
    ...judged.map(({ lastIncluded }) => lastIncluded.index),
    ...readable.map(({ last }) => last.index),
  ) as LogIndex;
  return {
    dataDir: repair.directory,
    hasFinished: repair.hasFinished,
    nodeId: identity?.nodeId,
    members: membersOf(loaded, identity),
    damages: damages.map(({ path, offset, what }) => ({ file: path, offset, what })),
    snapshots: judged,
    readable,
    commitIndex: log.commitIndex,
    state: isSound || loaded?.isCustom !== false ? undefined : await contentOf(loaded.state),
    lost: isSound || remedy === "mend" ? undefined : lostBehind(loaded, newest),
    remedy,
    ...(obstacles.length > 0 && { obstacles }),
    ...(hasConflict && { hasConflict }),
    ...(loaded?.isCustom === true && { isCustom: true }),
  };
}

function remedyOf(repair: DirectoryRepair, loaded: NewestState | undefined): Remedy {
  const { damages, identity } = repair.findings;
  if (loaded?.state.isRemoved === true) return "rejoin";
  if (damages.length === 0) return "none";
  if (repair.canMend(loaded?.isAlone === true)) return "mend";
  if (loaded?.isAlone === true) return loaded.isCustom ? "nothingLeft" : "goBack";
  if (identity !== undefined && membersOf(loaded, identity).length > 1) return "rejoin";
  return loaded === undefined || loaded.isCustom ? "nothingLeft" : "salvage";
}

function membersOf(
  loaded: NewestState | undefined,
  identity: NodeIdentity | undefined,
): readonly Member[] {
  if (loaded?.state.knowsMembers === true) return loaded.state.configuration.members;
  if (identity === undefined) return [];
  const first = identity.bootstrap.members;
  if (identity.joinedAt === 0) return first;
  // It was let in by others, of whom the first are known.
  const own: Member = { id: identity.nodeId, address: "", status: "promotable" };
  return [...first.filter(({ id }) => id !== own.id), own];
}

function lostBehind(loaded: NewestState | undefined, newest: LogIndex): LostEntries {
  const from = ((loaded?.state.meta.lastIncluded.index ?? 0) + 1) as LogIndex;
  return { from, to: Math.max(from, newest) as LogIndex };
}

/** What a cluster has that is restored from this state. */
async function contentOf(state: LoadedState): Promise<ReadableContent> {
  const { members } = state.configuration;
  const { store } = await inspectSnapshot(snapshotPieces(state));
  const restored = await inspectSnapshot(restoreBackup(snapshotPieces(state), { members }));
  const { lastIncluded } = state.meta;
  return { last: lastIncluded, revision: store?.revision ?? 0, keys: restored.store?.keys ?? 0 };
}
