import {
  type EngineError,
  type MembershipConfiguration,
  RAFT_DEFAULTS,
  RaftNode,
} from "@d-engine/core";
import { applyEntry } from "../apply-pipeline.js";
import { AppliedConfiguration } from "../membership/applied-configuration.js";
import { removalOf } from "../membership/removal.js";
import { type RecoverySetup, recoverState } from "./recovery.js";
import { entryFailure } from "./stored-damage.js";

/** A start that has applied the entries known to be committed. */
export interface TrialStart {
  /** The members as of those entries. */
  readonly configuration: MembershipConfiguration;
  /** `NODE_REMOVED`, if a real start would stop with it. */
  readonly removal: EngineError | undefined;
  /**
   * Applies the rest of the log, as the node would once it is committed, and returns the members as
   * of its last entry. Throws like `trialStart`. Call it at most once.
   */
  applyTail(): MembershipConfiguration;
}

/**
 * Runs the steps of a start that depend on stored data, without writing or sending anything.
 *
 * @throws StoredDamage for an entry or a snapshot that cannot be used
 * @throws EngineError `VERSION_MISMATCH`, or the errors of the storage
 */
export async function trialStart<Result>(setup: RecoverySetup<Result>): Promise<TrialStart> {
  const { storage, stateMachine } = setup;
  const { identity, log } = storage;
  const recovered = await recoverState(setup);
  const { configuration, tail } = recovered;
  // Constructed only for its invariants, so that a trial cannot pass where a start would fail.
  new RaftNode({
    ...recovered,
    id: identity.nodeId,
    joinedAt: identity.joinedAt,
    options: RAFT_DEFAULTS,
    nowMs: 0,
    random: { next: () => 0 },
    nonce: 0,
  });
  const applyTail = (): MembershipConfiguration => {
    const applied = new AppliedConfiguration(configuration);
    for (const entry of tail) {
      try {
        applyEntry(stateMachine, applied, entry);
      } catch (error) {
        throw entryFailure(log, entry.index, error);
      }
    }
    return applied.current;
  };
  return { configuration, removal: removalOf(identity, configuration), applyTail };
}
