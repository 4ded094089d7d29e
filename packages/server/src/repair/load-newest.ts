import { isEngineError, type MembershipConfiguration, type NodeIdentity } from "@d-engine/core";
import { StoredDamage } from "@d-engine/node";
import type { DirectoryRepair, ReadableState } from "@d-engine/storage";
import { CheckedCheckpoint } from "./checked-checkpoint.js";
import { hasCustomState, isUnreadable } from "./custom-state.js";
import { type LoadedState, type LoadOptions, loadState } from "./load-state.js";
import type { AffectedData } from "./repair-report.js";

/** The latest state in a directory that a node could start from. */
export interface NewestState {
  /** Includes all entries in a single-node cluster or with `keepsTail`, else the committed ones. */
  readonly state: LoadedState;
  readonly isAlone: boolean;
  /** True for a custom state machine, in which case `state` holds only the membership. */
  readonly isCustom: boolean;
  /** Set if the checkpoint has an intact root and damaged page files. */
  readonly affected: AffectedData | undefined;
  /** Whether `state` lacks the `affected` data, because nothing else has it. */
  readonly isPartial: boolean;
}

/**
 * Runs dry-run startups until one succeeds. Each entry or snapshot that fails a dry run is added to
 * the findings of `repair`, and the next run skips it. Returns `undefined` if no state is left.
 *
 * @throws EngineError `VERSION_MISMATCH` for data written by a newer version
 */
export async function loadNewest(
  repair: DirectoryRepair,
  { keepsTail = false } = {},
): Promise<NewestState | undefined> {
  let isCustom: boolean | undefined;
  let checked: CheckedCheckpoint | undefined;
  for (;;) {
    checked ??= await checkPages(repair);
    const state = repair.stateToLoad;
    if (state === undefined || state.last.index === 0) return undefined;
    const isPartial = state === repair.findings.partialState;
    const guard = isPartial ? await checked?.salvageInto(repair.scratch) : undefined;
    const { root, damages = [] } = repair.findings.pages.checkpoint ?? {};
    const affected = root !== undefined && damages.length > 0 ? checked?.affected : undefined;
    try {
      const options = { isCustom: isCustom === true, guard };
      return { ...(await tryState(repair, state, options, keepsTail)), affected, isPartial };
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

/** Reads all pages of the checkpoint, unless a start would load a newer snapshot instead. */
async function checkPages(repair: DirectoryRepair): Promise<CheckedCheckpoint | undefined> {
  const { checkpoint, stateToLoad: state } = repair;
  const isDamaged = repair.findings.pages.checkpoint?.damages.length !== 0;
  const isLoaded = state !== undefined && repair.usesCheckpoint(state);
  if (checkpoint === undefined || !(isLoaded || isDamaged)) return undefined;
  try {
    const checked = await CheckedCheckpoint.check(checkpoint);
    await repair.rejectPages(checked.damages);
    return checked;
  } catch (error) {
    if (!isEngineError(error, "DATA_CORRUPTION")) throw error;
    await repair.rejectRoot(`it cannot be loaded: ${error.message}`);
    return undefined;
  }
}

async function tryState(
  repair: DirectoryRepair,
  readable: ReadableState,
  options: Omit<LoadOptions, "withTail">,
  keepsTail: boolean,
): Promise<Omit<NewestState, "affected" | "isPartial">> {
  const { isCustom } = options;
  const { identity } = repair.findings;
  // Also try uncommitted entries, since a bad entry would crash the member once it is committed.
  const state = await loadState(repair, readable, { ...options, withTail: true });
  const isAlone =
    identity !== undefined && (await isOnlyMember(repair, state.committedConfiguration, identity));
  // On a single-node cluster, every stored entry is committed.
  if (isAlone || keepsTail || readable.last.index === readable.committed)
    return { state, isAlone, isCustom };
  const committed = await loadState(repair, readable, { ...options, withTail: false });
  return { state: committed, isAlone, isCustom };
}

/**
 * Whether the node appears to be the only member. A vote for another node or any membership change,
 * even one after the damaged part of the log, shows that it is not.
 */
async function isOnlyMember(
  repair: DirectoryRepair,
  { members, outgoingVoters, logId }: MembershipConfiguration,
  { nodeId }: NodeIdentity,
): Promise<boolean> {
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
