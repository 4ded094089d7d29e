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
import type { StandingState } from "../snapshots/snapshot-pieces.js";
import { ignoringMachine } from "./custom-state.js";

/** A state in memory, as a node would have it that had applied so much. */
export interface LoadedState extends StandingState {
  /** Whether all changes of the members are known: the first members are in the identity alone. */
  readonly knowsMembers: boolean;
  /** The members as of the last entry known to be committed. */
  readonly committedConfiguration: MembershipConfiguration;
  /** Whether a committed entry removed this node from its cluster. */
  readonly isRemoved: boolean;
}

/**
 * Builds a state by a trial start: up to the last committed entry, or `withTail` up to the last one.
 *
 * @throws StoredDamage for an entry or a snapshot that cannot be used
 * @throws EngineError `VERSION_MISMATCH` for what a newer version wrote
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
  const storage = { identity: identity ?? nobody, snapshots: repair.snapshots(state), log };
  const trial = await trialStart({ storage, stateMachine, clock: nodeClock });
  const configuration = withTail ? trial.applyTail() : trial.configuration;
  const index = stateMachine.lastApplied;
  const { base, termRuns } = log.recovered;
  const { term } = termRuns.filter((run) => run.index <= index).at(-1) ?? base;
  return {
    meta: {
      createdAtMs: Math.floor(nodeClock.wallMs()),
      authorId: storage.identity.nodeId,
      lastIncluded: { term, index },
    },
    configuration,
    stateMachine: stateMachine as StandingState["stateMachine"],
    knowsMembers,
    committedConfiguration: trial.configuration,
    isRemoved: identity !== undefined && trial.removal !== undefined,
  };
}

function withoutChanges(log: ReadOnlyLog): ReadOnlyLog {
  return { ...log, read: async (...range) => (await log.read(...range)).map(withoutChange) };
}

/** A change of members that are not known changes nothing that could be told. */
function withoutChange(entry: Entry): Entry {
  return entry.payload.kind === "config" ? { ...entry, payload: { kind: "noop" } } : entry;
}

/** Stands for the identity that is lost. No snapshot can be without members. */
const nobody: NodeIdentity = {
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
