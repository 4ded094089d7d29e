import { isEngineError } from "../../../base/errors.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import { ReplayGuard } from "../../../store/kv/salvage/replay-guard.ts";
import type { DirectoryRepair } from "../../../store/storage/repair/directory-repair.ts";
import type { ReadableState } from "../../../store/storage/repair/readable-state.ts";
import { StoredDamage } from "../../node/driver/recovery/stored-damage.ts";
import { hasCustomState, isUnreadable } from "./custom-state.ts";
import { type LoadedState, type LoadOptions, loadState } from "./load-state.ts";
import { type CheckedCheckpoint, decodeRootContent, RepairPages } from "./repair-pages.ts";
import type { AffectedData, RepairProgress } from "./repair-report.ts";
import { affectedData, salvagePages } from "./salvage-pages.ts";
import { salvageWithoutRoot } from "./salvage-without-root.ts";

/** The latest state in a directory that a node could start from. */
export interface NewestState {
  /** Includes all entries in a single-node cluster or with `keepsTail`, else the committed ones. */
  readonly state: LoadedState;
  readonly isAlone: boolean;
  /** True for a custom state machine, in which case `state` holds only the membership. */
  readonly isCustom: boolean;
  /** Set if pages of the newest checkpoint are lost. */
  readonly affected: AffectedData | undefined;
  /** Whether `state` lacks the `affected` data, because nothing else has it. */
  readonly isPartial: boolean;
}

interface NewestOptions {
  readonly keepsTail?: boolean;
  readonly onProgress?: ((progress: RepairProgress) => void) | undefined;
}

type Checked = Map<SnapshotLabel | undefined, CheckedCheckpoint>;

/**
 * Runs dry-run startups until one succeeds. Each entry or snapshot that fails a dry run is added to
 * the findings of `repair`, and the next run skips it. Returns `undefined` if no state is left.
 *
 * @throws EngineError `VERSION_MISMATCH` for data written by a newer version
 */
export async function loadNewest(
  repair: DirectoryRepair,
  { keepsTail = false, onProgress }: NewestOptions = {},
): Promise<NewestState | undefined> {
  const pages = new RepairPages(repair, onProgress);
  const rooted = await loadRooted(pages, keepsTail);
  if (repair.stateToLoad?.isComplete || repair.findings.damages.length === 0) return rooted;
  const salvaged = await salvageWithoutRoot(pages, rooted?.state);
  pages.begin();
  if (salvaged === undefined) return rooted;
  // Members may have been added in the lost entries.
  const isAlone = repair.hasStayedAlone !== false && (await isOnlyMember(repair, salvaged.state));
  return { ...salvaged, isAlone, isCustom: false, isPartial: true };
}

async function loadRooted(
  pages: RepairPages,
  keepsTail: boolean,
): Promise<NewestState | undefined> {
  const { repair } = pages;
  const checked: Checked = new Map();
  let isCustom: boolean | undefined;
  for (;;) {
    while (await checkNext(pages, checked));
    const state = repair.stateToLoad;
    if (state === undefined || state.last.index === 0) return undefined;
    try {
      if (state === repair.findings.partialState) {
        return await loadPartial(pages, state, checked.get(state.snapshot)!, keepsTail);
      }
      const losses = checked.get(repair.findings.pages.checkpoint?.label)?.losses;
      const affected = losses?.files.size ? affectedData(losses) : undefined;
      const loaded = await tryState(pages, state, { isCustom: isCustom === true }, keepsTail);
      return { ...loaded, affected, isPartial: false };
    } catch (error) {
      if (isCustom === undefined && isUnreadable(error)) {
        isCustom = await hasCustomState(repair, state);
        if (isCustom) continue;
      }
      if (!(error instanceof StoredDamage)) throw error;
      if (error.index === undefined) await repair.rejectSnapshot(state, error.what);
      else await repair.rejectEntry(state, error.index, error.what);
    }
  }
}

/** Reads all pages of the checkpoint that would be loaded. Resolves to false if that has been done. */
async function checkNext(pages: RepairPages, checked: Checked): Promise<boolean> {
  const { repair } = pages;
  await repair.addSpares();
  const checkpoint = repair.checkpointOf(repair.stateToLoad);
  if (checkpoint?.root === undefined || checked.has(checkpoint.label)) return false;
  try {
    const result = await pages.check(await decodeRootContent(checkpoint.root.content));
    checked.set(checkpoint.label, result);
    await repair.judgePages(checkpoint, result.damages);
  } catch (error) {
    if (!isEngineError(error, "DATA_CORRUPTION")) throw error;
    await repair.rejectRoot(`it cannot be loaded: ${error.message}`, checkpoint);
  }
  return true;
}

async function loadPartial(
  pages: RepairPages,
  state: ReadableState,
  checkpoint: CheckedCheckpoint,
  keepsTail: boolean,
): Promise<NewestState> {
  const { records, leases } = checkpoint.losses.holes;
  const older = records.length + leases.length > 0 ? await loadOlder(pages) : undefined;
  const salvage = await salvagePages(pages, checkpoint, older?.store);
  const guard = new ReplayGuard(checkpoint.store, salvage);
  const loaded = await tryState(pages, state, { isSalvaged: true, guard }, keepsTail);
  return { ...loaded, affected: affectedData(checkpoint.losses, salvage), isPartial: true };
}

/** Loads the newest whole state, if a snapshot or the log gives it more than its page files have. */
async function loadOlder(pages: RepairPages): Promise<LoadedState | undefined> {
  const state = pages.repair.wholeState;
  const stored = pages.repair.checkpointOf(state)?.label.lastIncluded.index ?? 0;
  if (state === undefined || state.committed <= stored) return undefined;
  try {
    return await loadState(pages, state, { withTail: false });
  } catch (error) {
    // Its pages were not checked. The report names the keys that stay missing without it.
    if (isEngineError(error, "DATA_CORRUPTION")) return undefined;
    throw error;
  }
}

async function tryState(
  pages: RepairPages,
  readable: ReadableState,
  options: Omit<LoadOptions, "withTail">,
  keepsTail: boolean,
): Promise<Omit<NewestState, "affected" | "isPartial">> {
  const { isCustom = false } = options;
  // Also try uncommitted entries, since a bad entry would crash the member once it is committed.
  const state = await loadState(pages, readable, { ...options, withTail: true });
  const isAlone = await isOnlyMember(pages.repair, state);
  // On a single-node cluster, every stored entry is committed.
  if (isAlone || keepsTail || readable.last.index === readable.committed)
    return { state, isAlone, isCustom };
  const committed = await loadState(pages, readable, { ...options, withTail: false });
  return { state: committed, isAlone, isCustom };
}

/**
 * Whether the node appears to be the only member. A vote for another node or any membership change,
 * even one after the damaged part of the log, shows that it is not.
 */
async function isOnlyMember(
  repair: DirectoryRepair,
  { committedConfiguration }: LoadedState,
): Promise<boolean> {
  const { members, outgoingVoters, logId } = committedConfiguration;
  // Without the identity, only the start file can show that this directory is that member's.
  const ownId = repair.hasStayedAlone ? members[0]?.id : undefined;
  const nodeId = repair.findings.identity?.nodeId ?? ownId;
  const isOnly = members.length === 1 && members[0]?.id === nodeId && outgoingVoters === undefined;
  const vote = repair.findings.log.stretches.at(-1)?.hardState?.votedFor;
  if (!isOnly || (vote !== undefined && vote !== nodeId)) return false;
  for await (const entries of repair.everyEntry()) {
    if (entries.some(({ index, payload }) => payload.kind === "config" && index > logId.index)) {
      return false;
    }
  }
  return true;
}
