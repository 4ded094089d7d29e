import type { MembershipConfiguration, NodeIdentity } from "@d-engine/core";
import { StoredDamage } from "@d-engine/node";
import type { DirectoryRepair, ReadableState } from "@d-engine/storage";
import { hasCustomState, isUnreadable } from "./custom-state.js";
import { type LoadedState, loadState } from "./load-state.js";

/** The latest state in a directory that a node could start from. */
export interface NewestState {
  /** Includes all entries in a single-node cluster or with `keepsTail`, else the committed ones. */
  readonly state: LoadedState;
  readonly isAlone: boolean;
  /** True for a custom state machine, in which case `state` holds only the membership. */
  readonly isCustom: boolean;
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
  for (;;) {
    const state = repair.stateToLoad;
    if (state === undefined || state.last.index === 0) return undefined;
    try {
      return await tryState(repair, state, { isCustom: isCustom === true, keepsTail });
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

async function tryState(
  repair: DirectoryRepair,
  readable: ReadableState,
  { isCustom, keepsTail }: { readonly isCustom: boolean; readonly keepsTail: boolean },
): Promise<NewestState> {
  const { identity } = repair.findings;
  // Also try uncommitted entries, since a bad entry would crash the member once it is committed.
  let state: LoadedState | undefined = await loadState(repair, readable, {
    isCustom,
    withTail: true,
  });
  const isAlone =
    identity !== undefined && (await isOnlyMember(repair, state.committedConfiguration, identity));
  // On a single-node cluster, every stored entry is committed.
  if (isAlone || keepsTail || readable.last.index === readable.committed)
    return { state, isAlone, isCustom };
  // Release the first copy, because two copies of a large store may not fit in memory.
  state = undefined;
  state = await loadState(repair, readable, { isCustom, withTail: false });
  return { state, isAlone, isCustom };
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
