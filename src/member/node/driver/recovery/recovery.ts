import { EngineError } from "../../../../base/errors.ts";
import type { LogIndex } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { type Entry, entryBytes } from "../../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import type { CheckpointReader } from "../../../../raft/ports/page-store.ts";
import { APPLY_AGAIN, type StateMachine } from "../../../../raft/ports/state-machine.ts";
import type { OpenedStorage, RecoveryProgress } from "../../../../raft/ports/storage-engine.ts";
import type { RaftNodeSetup } from "../../../../raft/state.ts";
import { applyPart } from "../apply-pipeline.ts";
import type { Spiller } from "../checkpoints/flush-pages.ts";
import { AppliedConfiguration } from "../membership/applied-configuration.ts";
import { removalOf } from "../membership/removal.ts";
import { decodeSystemCommand, isSystemCommand } from "../membership/system-command.ts";
import { loadNewestSnapshot } from "../snapshots/load-newest-snapshot.ts";
import type { Applied } from "../snapshots/replay-cost.ts";
import { entryFailure } from "./stored-damage.ts";

/** Recovery is read-only, so `d-engine repair` can run it on a directory under inspection. */
type RecoveryLog = Pick<LogStore, "recovered" | "read" | "locationOf">;

export interface RecoverySetup<Result> {
  readonly storage: Pick<OpenedStorage, "identity" | "snapshots"> & {
    readonly log: RecoveryLog;
    readonly pages?: CheckpointReader | undefined;
  };
  /** Writes pages that exceed the memory limit. Without it, nothing is written. @internal */
  readonly spiller?: Spiller | undefined;
  readonly stateMachine: StateMachine<Result>;
  readonly clock: Clock;
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
  /** Aborts a long replay. The promise rejects with the abort reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The recovered state that a node starts from. */
export type Recovered = Pick<
  RaftNodeSetup,
  | "hardState"
  | "base"
  | "last"
  | "termRuns"
  | "tail"
  | "commitIndex"
  | "appliedIndex"
  | "configuration"
> & {
  /** The amount of log replayed after the newest snapshot, or from the start of the log. */
  readonly replayed: Applied;
};

/**
 * Loads the newest snapshot unless the state machine already includes it, replays the log up to the
 * newest commit index recorded in the log, and reads the remaining entries into memory. The replay
 * ensures that the first eventual read is no older than what the node served before the restart
 * (rule: one-write-per-batch). Returns the configuration as of the last applied entry.
 *
 * @throws EngineError `DATA_CORRUPTION` if the log and state machine do not match, or the snapshot
 *   or an entry is unusable; `VERSION_MISMATCH` for entries that this version cannot apply;
 *   `NODE_REMOVED`
 */
export async function recover<Result>(setup: RecoverySetup<Result>): Promise<Recovered> {
  const recovered = await recoverState(setup);
  const removal = removalOf(setup.storage.identity, recovered.configuration);
  if (removal !== undefined) throw removal;
  return recovered;
}

/** Like `recover`, but also succeeds for a node that was removed from its cluster. */
export async function recoverState<Result>(setup: RecoverySetup<Result>): Promise<Recovered> {
  const { storage, stateMachine } = setup;
  const { base, last, hardState, termRuns } = storage.log.recovered;
  if (storage.pages !== undefined) stateMachine.paged?.attach(storage.pages);
  const covered = await loadNewestSnapshot(setup);
  const held = stateMachine.lastApplied;
  if (base.index > covered.index || held < covered.index || held > last.index) {
    throw new EngineError(
      "DATA_CORRUPTION",
      `the state machine is at entry ${held} and the newest snapshot at entry ` +
        `${covered.index}, but the log contains entries ${base.index + 1} to ${last.index}: ` +
        "they do not belong to the same node",
    );
  }
  // Whatever the state machine has applied was committed, even if the log did not record it.
  const commitIndex = Math.max(storage.log.recovered.commitIndex, held) as LogIndex;
  const applied = new AppliedConfiguration(covered.configuration);
  const replayed = await replay(setup, applied, covered.index, commitIndex);
  const configuration = applied.current;
  const tail = await readTail(setup, commitIndex, last.index);
  checkTail(storage.log, configuration, tail);
  const appliedIndex = stateMachine.lastApplied;
  const log = { hardState, base, last, termRuns, tail };
  return { ...log, commitIndex, appliedIndex, configuration, replayed };
}

/** Interval between yields during replay, so that status requests are served during startup. */
const turnMsMax = 10;
/** In a busy process, a replay runs for as long as it has had to wait, up to this limit. */
const busyTurnMsMax = 100;
const entriesPerClockCheck = 16;

async function replay<Result>(
  setup: RecoverySetup<Result>,
  configuration: AppliedConfiguration,
  base: LogIndex,
  commitIndex: LogIndex,
): Promise<Applied> {
  const { stateMachine, clock, onProgress, spiller } = setup;
  const { paged } = stateMachine;
  let bytes = 0;
  let applyMs = 0;
  const total = commitIndex - base;
  let reportedMs = clock.nowMs();
  const isFull = (): boolean => paged !== undefined && spiller?.isDue(paged) === true;
  let owedUntilMs = 0;
  const turn = async (): Promise<void> => {
    if (isFull()) return await spiller!.spill(paged!);
    const fromMs = clock.nowMs();
    if (fromMs < owedUntilMs) return;
    await new Promise<void>((resolve) => clock.defer(resolve));
    const nowMs = clock.nowMs();
    owedUntilMs = nowMs + Math.min(nowMs - fromMs, busyTurnMsMax);
  };
  await forEachChunk(setup, base, commitIndex, async (entries) => {
    const startMs = clock.nowMs();
    let turnMs = startMs;
    for (let at = 0; at < entries.length; at++) {
      const entry = entries[at]!;
      bytes += entryBytes(entry);
      try {
        if (entry.index > stateMachine.lastApplied) {
          while (applyPart(stateMachine, configuration, entry) === APPLY_AGAIN) await turn();
        } else configuration.follow(entry);
      } catch (error) {
        throw entryFailure(setup.storage.log, entry.index, error);
      }
      if (at % entriesPerClockCheck !== 0) continue;
      if (clock.nowMs() - turnMs < turnMsMax && !isFull()) continue;
      await turn();
      turnMs = clock.nowMs();
    }
    const nowMs = clock.nowMs();
    applyMs += nowMs - startMs;
    if (nowMs - reportedMs < progressEveryMs) return;
    reportedMs = nowMs;
    onProgress?.({
      phase: "replay",
      done: stateMachine.lastApplied - base,
      total,
      unit: "entries",
    });
  });
  if (total > 0) onProgress?.({ phase: "replay", done: total, total, unit: "entries" });
  return { bytes, entries: total, applyMs };
}

async function readTail<Result>(
  setup: RecoverySetup<Result>,
  after: LogIndex,
  last: LogIndex,
): Promise<readonly Entry[]> {
  const tail: Entry[] = [];
  await forEachChunk(setup, after, last, (entries) => {
    for (const entry of entries) tail.push(entry);
  });
  return tail;
}

/** Validates the uncommitted tail, since membership and system entries apply before commit. */
function checkTail(log: RecoveryLog, start: MembershipConfiguration, tail: readonly Entry[]): void {
  const configuration = new AppliedConfiguration(start);
  for (const entry of tail) {
    const { index, payload } = entry;
    try {
      configuration.follow(entry);
      if (payload.kind === "command" && isSystemCommand(payload.command)) {
        decodeSystemCommand(payload.command);
      }
    } catch (error) {
      throw entryFailure(log, index, error);
    }
  }
}

/** Passes the entries in (`after`, `last`] to `take` in chunks, prefetching the next chunk. */
async function forEachChunk<Result>(
  setup: RecoverySetup<Result>,
  after: LogIndex,
  last: LogIndex,
  take: (entries: readonly Entry[]) => void | Promise<void>,
): Promise<void> {
  const { storage, signal } = setup;
  let next = readChunk(storage.log, after, last);
  while (next !== undefined) {
    const entries = await next;
    signal?.throwIfAborted();
    const end = entries.at(-1)?.index;
    if (end === undefined) throw new EngineError("DATA_CORRUPTION", noEntries(after, last));
    next = readChunk(storage.log, end, last);
    // Avoid an unhandled rejection. A failed prefetch is reported when it is awaited.
    next?.catch(() => undefined);
    await take(entries);
  }
}

function readChunk(
  log: RecoveryLog,
  after: LogIndex,
  last: LogIndex,
): Promise<readonly Entry[]> | undefined {
  if (after >= last) return undefined;
  return log.read((after + 1) as LogIndex, (last + 1) as LogIndex, chunkBytes);
}

function noEntries(after: LogIndex, last: LogIndex): string {
  return `the log should contain entries up to ${last}, but the entry after ${after} is missing`;
}

/** The size of a replay chunk, small enough not to block the event loop for long. */
const chunkBytes = 1024 * 1024;
const progressEveryMs = 250;
