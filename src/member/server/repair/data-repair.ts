import { randomBytes } from "node:crypto";
import { EngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { sealedBackup } from "../../../client/remote/admin/backup.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { countKeys } from "../../../store/kv/salvage/count-keys.ts";
import { openDirectoryRepair } from "../../../store/storage/node/open-file-storage.ts";
import type { DirectoryRepair } from "../../../store/storage/repair/directory-repair.ts";
import { snapshotPieces } from "../../backup/format/snapshot-pieces.ts";
import { makeRestored, newOrigin } from "../backups/restore-directory.ts";
import { bootstrapIdentity } from "../bootstrap/initial-cluster.ts";
import { forgetPendingJoin } from "../bootstrap/pending-join.ts";
import { findObstacles } from "./find-obstacles.ts";
import { loadNewest, type NewestState } from "./load-newest.ts";
import type { LoadedState } from "./load-state.ts";
import { needsLogins } from "./needs-logins.ts";
import type {
  LostEntries,
  ReadableContent,
  Remedy,
  RepairProgress,
  RepairReport,
} from "./repair-report.ts";

/** The result of a repair. */
export interface Repaired {
  /** The subdirectory of the data directory that holds every file the repair set aside. */
  readonly keptIn: string;
}

/**
 * Examines and repairs the data directory of a stopped key-value node. Opening it changes nothing.
 * A repair never deletes files; it moves them to a subdirectory.
 *
 * @example
 * await using repair = await DataRepair.open("./data");
 * if (repair.report.remedy === "mend") await repair.apply({ acceptDataLoss: false });
 */
export class DataRepair implements AsyncDisposable {
  readonly report: RepairReport;
  readonly #repair: DirectoryRepair;
  readonly #loaded: LoadedState | undefined;
  #onProgress: ((progress: RepairProgress) => void) | undefined;

  private constructor(repair: DirectoryRepair, report: RepairReport, loaded?: LoadedState) {
    this.#repair = repair;
    this.report = report;
    this.#loaded = loaded;
  }

  /**
   * Locks a data directory, reads all of it and simulates a startup. Pages that do not fit in
   * memory go to `.scratch` in the directory, which `close` removes.
   *
   * @throws EngineError `DATA_DIR_LOCKED` if a node is using it, `INVALID_REQUEST` if it has no
   *   data, `VERSION_MISMATCH` if a newer version wrote it, `STORAGE_PERMISSION_DENIED` if this
   *   user cannot read a file
   */
  static open(dataDir: string): Promise<DataRepair> {
    return DataRepair.openWithProgress(dataDir, undefined);
  }

  /** Like `open`. It and the later calls report their progress very often. @internal */
  static async openWithProgress(
    dataDir: string,
    onProgress: ((progress: RepairProgress) => void) | undefined,
  ): Promise<DataRepair> {
    const repair = await openDirectoryRepair(dataDir);
    try {
      const loaded = await loadNewest(repair, { onProgress });
      const state = loaded?.isCustom === false ? loaded.state : undefined;
      const found = await reportOf(repair, loaded);
      const losesWrites = state !== undefined && found.remedy !== "mend";
      const isLocked = losesWrites && (await needsLogins(repair, loaded!));
      if (isLocked) state.store!.requireLogins(randomBytes(32));
      const report: RepairReport = isLocked ? { ...found, turnsAuthenticationOn: true } : found;
      const opened = new DataRepair(repair, report, state);
      opened.#onProgress = onProgress;
      return opened;
    } catch (error) {
      await repair.close();
      throw error;
    }
  }

  /**
   * Yields a backup of the latest readable state, for `d-engine snapshot restore`. For a cluster
   * member, the backup ends at the last entry known to be committed. Call it before `apply` or
   * `reset`, which move the files that it reads.
   */
  async *salvage(): AsyncGenerator<Uint8Array, void> {
    if (this.#loaded === undefined) throw this.#refusal("it contains no readable state");
    yield* sealedBackup(this.#pieces(this.#loaded, "writing the backup"), undefined);
  }

  /**
   * Applies `report.remedy`, if the directory can be repaired in place.
   *
   * @throws EngineError `INVALID_REQUEST` if it cannot, or if data would be lost and
   *   `acceptDataLoss` is false
   */
  async apply({ acceptDataLoss }: { readonly acceptDataLoss: boolean }): Promise<Repaired> {
    const { remedy, members, affected } = this.report;
    this.#refuseObstacles();
    switch (remedy) {
      case "none":
        throw this.#refusal("no damage was found");
      case "mend":
        return { keptIn: await this.#repair.mend({ isAlone: members.length === 1 }) };
      case "goBack":
        if (acceptDataLoss) return { keptIn: await this.#goBack() };
        throw this.#refusal("acknowledged writes would be lost; accept the data loss to continue");
      case "rejoin":
        if (this.#isRemoved)
          throw this.#refusal("this node was removed and must join its cluster again");
        throw this.#refusal(
          `this member has lost ${affected?.isLost ? "pages" : "log entries"} and must join its cluster again`,
        );
      case "salvage":
        throw this.#refusal("the cluster's membership is unknown; salvage a backup and restore it");
      case "nothingLeft":
        throw this.#refusal("it contains no readable state");
    }
  }

  /**
   * Declares that this directory is current although it is a copy, so that its node starts without
   * the consent of the other members. Writes that are newer than the copy may be lost.
   *
   * @throws EngineError `INVALID_REQUEST` if the directory is damaged
   */
  async trustCopy(): Promise<void> {
    this.#refuseObstacles();
    const { identity } = this.#repair.findings;
    if (this.report.remedy !== "none" || identity === undefined) {
      throw this.#refusal("it is damaged; repair that first");
    }
    await this.#repair.trustCopy(identity.instanceId);
  }

  /**
   * Moves all files aside, so that a node can join or start a cluster in this directory.
   *
   * @throws EngineError `INVALID_REQUEST` if nothing is damaged, or if the node may be the only
   *   member and `acceptDataLoss` is false
   */
  async reset({ acceptDataLoss }: { readonly acceptDataLoss: boolean }): Promise<Repaired> {
    const { remedy, members, dataDir } = this.report;
    this.#refuseObstacles();
    if (remedy === "none") throw this.#refusal("no damage was found");
    if (members.length < 2 && !this.#isRemoved && !acceptDataLoss) {
      throw this.#refusal(
        "no other member is known to have the data; accept the data loss to continue",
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
   * Restores the latest readable state in place as if it were a backup, because lost entries may
   * have issued revisions and fencing tokens that must not be reused
   * (rule: restore-as-new-cluster).
   */
  async #goBack(): Promise<string> {
    const state = this.#loaded;
    const own = state?.configuration.members[0];
    if (state === undefined || own === undefined)
      throw this.#refusal("it contains no readable state");
    const parent = this.#repair.findings.identity?.clusterId;
    const identity = {
      ...bootstrapIdentity({ nodeId: own.id, address: own.address }),
      origin: newOrigin(parent),
    };
    const { segmentBytes } = this.#repair;
    return this.#repair.replace(async (dataDir) => {
      const options = { segmentBytes, keepsLeases: keepsLeases(this.report) };
      await makeRestored(
        dataDir,
        identity,
        () => this.#pieces(state, "writing the repaired store"),
        options,
      );
    });
  }

  async *#pieces(state: LoadedState, step: string): AsyncGenerator<Uint8Array> {
    let done = 0;
    for await (const piece of snapshotPieces(state)) {
      done += piece.length;
      this.#onProgress?.({ step, done, total: state.store?.bytes });
      yield piece;
    }
  }

  get #isRemoved(): boolean {
    return this.report.obstacles?.some(({ code }) => code === "NODE_REMOVED") === true;
  }

  /**
   * Throws if `report.obstacles` lists a problem other than this node's removal. Otherwise the
   * repair could fail halfway, and the node would still not start.
   */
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
  const checkpoint = repair.findings.checkpoints.at(-1);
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
    checkpoint?.label.lastIncluded.index ?? 0,
    ...judged.map(({ lastIncluded }) => lastIncluded.index),
    ...readable.map(({ last }) => last.index),
  ) as LogIndex;
  const hasAllEntries =
    (loaded?.isPartial || remedy === "goBack") &&
    repair.stateToLoad?.isComplete === true &&
    loaded?.state.isCutShort === false;
  const lost =
    isSound || remedy === "mend" || hasAllEntries ? undefined : lostAfter(loaded, newest);
  const state = isSound || loaded?.isCustom !== false ? undefined : loaded.state;
  return {
    dataDir: repair.directory,
    hasFinished: repair.hasFinished,
    nodeId: identity?.nodeId,
    members: membersOf(loaded, identity),
    damages: damages.map(({ path, offset, what }) => ({ file: path, offset, what })),
    snapshots: judged,
    readable,
    commitIndex: log.commitIndex,
    state: state && contentOf(state, keepsLeases({ remedy, lost })),
    lost,
    remedy,
    ...(checkpoint && {
      checkpoint: {
        lastIncluded: checkpoint.label.lastIncluded,
        isDamaged: checkpoint.damages.length > 0,
      },
    }),
    ...(loaded?.affected && { affected: { ...loaded.affected, isLost: loaded.isPartial } }),
    ...(obstacles.length > 0 && { obstacles }),
    ...(hasConflict && { hasConflict }),
    ...(loaded?.isCustom === true && { isCustom: true }),
  };
}

/** Without lost entries, no released lock can come back. */
function keepsLeases({ remedy, lost }: Pick<RepairReport, "remedy" | "lost">): boolean {
  return remedy === "goBack" && lost === undefined;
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
  // The node joined an existing cluster, and only that cluster's initial members are known.
  const own: Member = { id: identity.nodeId, address: "", status: "promotable" };
  return [...first.filter(({ id }) => id !== own.id), own];
}

function lostAfter(loaded: NewestState | undefined, newest: LogIndex): LostEntries {
  const from = ((loaded?.state.meta.lastIncluded.index ?? 0) + 1) as LogIndex;
  return { from, to: Math.max(from, newest) as LogIndex };
}

/** Summarizes what a cluster restored from this state would contain. */
function contentOf({ meta, store }: LoadedState, withLeases: boolean): ReadableContent {
  const { revision, paged } = store!;
  return { last: meta.lastIncluded, revision, keys: countKeys(paged.forest, withLeases) };
}
