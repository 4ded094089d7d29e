import {
  type Entry,
  LOG_ORIGIN,
  type MembershipConfiguration,
  type NodeId,
  type NodeIdentity,
  type StateMachine,
} from "@d-engine/core";
import { KvStateMachine } from "@d-engine/kv";
import { SystemStateMachine, trialStart } from "@d-engine/node";
import {
  type DirectoryRepair,
  nodeClock,
  type ReadableState,
  type ReadOnlyLog,
} from "@d-engine/storage";
import type { OfflineState } from "../snapshots/snapshot-pieces.js";
import { ignoringMachine } from "./custom-state.js";

/** The in-memory state that a node would have after applying the log up to a given entry. */
export interface LoadedState extends OfflineState {
  /** Whether the membership is known, which requires the identity file or a snapshot. */
  readonly knowsMembers: boolean;
  /** The members as of the last entry known to be committed. */
  readonly committedConfiguration: MembershipConfiguration;
  /** Whether a committed entry removed this node from its cluster. */
  readonly isRemoved: boolean;
}

/**
 * Builds the state with a dry-run startup, up to the commit index or, with `withTail`, the last
 * entry.
 *
 * @throws StoredDamage if an entry or snapshot is unusable
 * @throws EngineError `VERSION_MISMATCH` for data written by a newer version
 */
export async function loadState(
  repair: DirectoryRepair,
  state: ReadableState,
  { isCustom, withTail }: { readonly isCustom: boolean; readonly withTail: boolean },
): Promise<LoadedState> {
  const { identity } = repair.findings;
  const inner: StateMachine = isCustom ? ignoringMachine() : new KvStateMachine();
  const stateMachine = new SystemStateMachine(inner, identity?.bootstrap);
  const knowsMembers = identity !== undefined || state.snapshot !== undefined;
  const log = knowsMembers ? repair.log(state) : withoutChanges(repair.log(state));
  const storage = {
    identity: identity ?? placeholderIdentity,
    snapshots: repair.snapshots(state),
    log,
  };
  const trial = await trialStart({ storage, stateMachine, clock: nodeClock });
  const configuration = withTail ? trial.applyTail() : trial.configuration;
  const index = stateMachine.lastApplied;
  const { base, termRuns } = log.recovered;
  const { term } = termRuns.filter((run) => run.index <= index).at(-1) ?? base;
  return {
    meta: {
      // The log does not say when the node had this state, so TTLs keep their remaining time.
      createdAtMs: 0,
      authorId: storage.identity.nodeId,
      lastIncluded: { term, index },
    },
    configuration,
    stateMachine: stateMachine as OfflineState["stateMachine"],
    knowsMembers,
    committedConfiguration: trial.configuration,
    isRemoved: identity !== undefined && trial.removal !== undefined,
  };
}

function withoutChanges(log: ReadOnlyLog): ReadOnlyLog {
  return { ...log, read: async (...range) => (await log.read(...range)).map(withoutChange) };
}

/** Turns a membership change into a no-op, since it cannot be applied to unknown members. */
function withoutChange(entry: Entry): Entry {
  return entry.payload.kind === "config" ? { ...entry, payload: { kind: "noop" } } : entry;
}

/** A placeholder for a lost identity, with the one member that a snapshot requires. */
const placeholderIdentity: NodeIdentity = {
  nodeId: 1 as NodeId,
  clusterId: "",
  instanceId: "",
  bootstrap: {
    logId: LOG_ORIGIN,
    members: [{ id: 1 as NodeId, address: "", status: "active" }],
    outgoingVoters: undefined,
  },
  joinedAt: LOG_ORIGIN.index,
};
