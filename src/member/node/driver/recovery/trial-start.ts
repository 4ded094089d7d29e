import type { EngineError } from "../../../../base/errors.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import { RAFT_DEFAULTS } from "../../../../raft/options.ts";
import { RaftNode } from "../../../../raft/raft-node.ts";
import { applyEntry } from "../apply-pipeline.ts";
import { AppliedConfiguration } from "../membership/applied-configuration.ts";
import { removalOf } from "../membership/removal.ts";
import { type RecoverySetup, recoverState } from "./recovery.ts";
import { entryFailure } from "./stored-damage.ts";

/** The result of a dry-run startup that has applied all entries known to be committed. */
export interface TrialStart {
  /** The configuration as of the last committed entry. */
  readonly configuration: MembershipConfiguration;
  /** The `NODE_REMOVED` error that a real startup would fail with, if any. */
  readonly removal: EngineError | undefined;
  /**
   * Applies the rest of the log, as the node would once those entries are committed, and returns
   * the members as of the last entry. Throws like `trialStart`. Call it at most once.
   */
  applyTail(): MembershipConfiguration;
}

/**
 * Runs the startup steps that depend on stored data, without writing or sending anything.
 *
 * @throws StoredDamage for an entry or a snapshot that cannot be used
 * @throws EngineError `VERSION_MISMATCH`, or the errors of the storage
 */
export async function trialStart<Result>(setup: RecoverySetup<Result>): Promise<TrialStart> {
  const { storage, stateMachine } = setup;
  const { identity, log } = storage;
  const recovered = await recoverState(setup);
  const { configuration, tail } = recovered;
  // Constructed only to check its invariants, so a dry run fails whenever startup would.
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
