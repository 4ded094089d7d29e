import type { OfflineState } from "@d-engine/backup";
import {
  type Entry,
  LOG_ORIGIN,
  type LogIndex,
  type MembershipConfiguration,
  type NodeId,
  type NodeIdentity,
  type StateMachine,
} from "@d-engine/core";
import type { CheckpointReader } from "@d-engine/core/internal";
import { KvStateMachine } from "@d-engine/kv";
import type { ReplayGuard } from "@d-engine/kv/internal";
import { SystemStateMachine, trialStart } from "@d-engine/node";
import { Spiller } from "@d-engine/node/internal";
import {
  type DirectoryRepair,
  nodeClock,
  type ReadableState,
  type ReadOnlyLog,
} from "@d-engine/storage";
import { SCRATCH_FILES_FROM } from "@d-engine/storage/internal";
import { ignoringMachine } from "./custom-state.js";

/** The state that a node would have after applying the log up to a given entry. */
export interface LoadedState extends OfflineState {
  /** Whether the membership is known, which requires the identity file or a snapshot. */
  readonly knowsMembers: boolean;
  /** The members as of the last entry known to be committed. */
  readonly committedConfiguration: MembershipConfiguration;
  /** Whether a committed entry removed this node from its cluster. */
  readonly isRemoved: boolean;
  /** Whether the replay ended early, at an entry that depends on lost pages. */
  readonly isCutShort: boolean;
}

export interface LoadOptions {
  readonly isCustom: boolean;
  readonly withTail: boolean;
  /** Set if the state starts from a salvaged checkpoint, which is in the repair's scratch pages. */
  readonly guard: ReplayGuard | undefined;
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
  options: LoadOptions,
): Promise<LoadedState> {
  const log = repair.log(state);
  try {
    return { ...(await replay(repair, state, log, options)), isCutShort: false };
  } catch (error) {
    if (!(error instanceof NeedsLostData)) throw error;
    return {
      ...(await replay(repair, state, before(log, error.index), options)),
      isCutShort: true,
    };
  }
}

async function replay(
  repair: DirectoryRepair,
  state: ReadableState,
  stored: ReadOnlyLog,
  { isCustom, withTail, guard }: LoadOptions,
): Promise<Omit<LoadedState, "isCutShort">> {
  const { identity } = repair.findings;
  const inner: StateMachine = isCustom ? ignoringMachine() : new GuardedMachine(guard);
  const stateMachine = new SystemStateMachine(inner, identity?.bootstrap);
  const knowsMembers = identity !== undefined || state.snapshot !== undefined;
  const log = knowsMembers ? stored : withoutChanges(stored);
  const storage = {
    identity: identity ?? placeholderIdentity,
    snapshots: repair.snapshots(state),
    pages: guard === undefined ? pagesOf(repair, state) : repair.scratch,
    log,
  };
  const spiller = inner.paged && new Spiller(repair.scratch, inner.paged, false);
  const trial = await trialStart({ storage, stateMachine, spiller, clock: nodeClock });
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

/** Reads the checkpoint that `state` starts from, if any, and the pages that its replay spills. */
function pagesOf(repair: DirectoryRepair, state: ReadableState): CheckpointReader {
  const { scratch } = repair;
  const stored = repair.usesCheckpoint(state) ? repair.checkpoint : undefined;
  const sourceOf = (file: number) => (file < SCRATCH_FILES_FROM && stored) || scratch;
  return {
    crc32: scratch.crc32,
    newest: stored?.newest,
    openRoot: () => (stored ?? scratch).openRoot(),
    read: (file, offset, target) => sourceOf(file).read(file, offset, target),
    pathOf: (file) => sourceOf(file).pathOf(file),
  };
}

class NeedsLostData extends Error {
  readonly index: LogIndex;

  constructor(index: LogIndex) {
    super(`entry ${index} depends on data that is lost`);
    this.index = index;
  }
}

class GuardedMachine extends KvStateMachine {
  readonly #guard: ReplayGuard | undefined;

  constructor(guard: ReplayGuard | undefined) {
    super();
    this.#guard = guard;
  }

  override apply(index: LogIndex, bytes: Uint8Array) {
    if (this.#guard?.needsLostData(this, index, bytes)) throw new NeedsLostData(index);
    return super.apply(index, bytes);
  }
}

/** Returns the log without the entries from `end` on. */
function before(log: ReadOnlyLog, end: LogIndex): ReadOnlyLog {
  const { recovered } = log;
  const index = (end - 1) as LogIndex;
  const termRuns = recovered.termRuns.filter((run) => run.index <= index);
  const last = { index, term: (termRuns.at(-1) ?? recovered.base).term };
  const commitIndex = Math.min(recovered.commitIndex, index) as LogIndex;
  return { ...log, recovered: { ...recovered, termRuns, last, commitIndex } };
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
