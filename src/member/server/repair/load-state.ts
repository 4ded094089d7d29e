import { LOG_ORIGIN, type LogIndex, type NodeId } from "../../../base/ids.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { CheckpointReader } from "../../../raft/ports/page-store.ts";
import type { StateMachine } from "../../../raft/ports/state-machine.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { ReplayGuard } from "../../../store/kv/salvage/replay-guard.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import type { ReadableState } from "../../../store/storage/repair/readable-state.ts";
import type { ReadOnlyLog } from "../../../store/storage/repair/state-log.ts";
import type { OfflineState } from "../../backup/format/snapshot-pieces.ts";
import { Spiller } from "../../node/driver/checkpoints/flush-pages.ts";
import { trialStart } from "../../node/driver/recovery/trial-start.ts";
import { SystemStateMachine } from "../../node/members/system-state-machine.ts";
import { ignoringMachine } from "./custom-state.ts";
import type { RepairPages } from "./repair-pages.ts";

/** The state that a node would have after applying the log up to a given entry. */
export interface LoadedState extends OfflineState {
  /** `undefined` for a custom state machine. */
  readonly store: KvStateMachine | undefined;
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
  readonly isCustom?: boolean;
  readonly withTail: boolean;
  /** Whether the state starts from a salvaged checkpoint, which is in the repair's scratch pages. */
  readonly isSalvaged?: boolean;
  readonly guard?: ReplayGuard | undefined;
}

/**
 * Builds the state with a dry-run startup, up to the commit index or, with `withTail`, the last
 * entry.
 *
 * @throws StoredDamage if an entry or snapshot is unusable
 * @throws EngineError `VERSION_MISMATCH` for data written by a newer version
 */
export async function loadState(
  pages: RepairPages,
  state: ReadableState,
  options: LoadOptions,
): Promise<LoadedState> {
  const log = pages.repair.log(state);
  pages.begin();
  try {
    return { ...(await replay(pages, state, log, options)), isCutShort: false };
  } catch (error) {
    if (!(error instanceof NeedsLostData)) throw error;
    return {
      ...(await replay(pages, state, before(log, error.index), options)),
      isCutShort: true,
    };
  }
}

async function replay(
  pages: RepairPages,
  state: ReadableState,
  stored: ReadOnlyLog,
  { isCustom, withTail, isSalvaged, guard }: LoadOptions,
): Promise<Omit<LoadedState, "isCutShort">> {
  const { repair } = pages;
  const { identity } = repair.findings;
  const store = isCustom ? undefined : new GuardedMachine(guard);
  const inner: StateMachine = store ?? ignoringMachine();
  const stateMachine = new SystemStateMachine(inner, identity?.bootstrap);
  const knowsMembers = identity !== undefined || state.snapshot !== undefined;
  const log = knowsMembers ? stored : withoutChanges(stored);
  const storage = {
    identity: identity ?? placeholderIdentity,
    snapshots: repair.snapshots(state),
    pages: withRoot(
      pages,
      isSalvaged ? repair.scratch : repair.readerOf(repair.checkpointOf(state)),
    ),
    log,
  };
  const spiller = inner.paged && new Spiller(repair.scratch, inner.paged, false);
  const trial = await trialStart({
    storage,
    stateMachine,
    spiller,
    clock: nodeClock,
    onProgress: ({ phase, ...amount }) => {
      const step = phase === "snapshot" ? "loading the state" : "replaying the log";
      pages.onProgress?.({ step, ...amount });
    },
  });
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
    store,
    knowsMembers,
    committedConfiguration: trial.configuration,
    isRemoved: identity !== undefined && trial.removal !== undefined,
  };
}

function withRoot(
  pages: RepairPages,
  root: Pick<CheckpointReader, "newest" | "openRoot"> | undefined,
): CheckpointReader {
  return {
    crc32: pages.crc32,
    newest: root?.newest,
    openRoot: () => root!.openRoot(),
    read: (file, offset, target) => pages.read(file, offset, target),
    pathOf: (file) => pages.pathOf(file),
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
export const placeholderIdentity: NodeIdentity = {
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
