import type { LogId, NodeId } from "../../../../base/ids.ts";
import { invariant } from "../../../../base/invariant.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { PageStore } from "../../../../raft/ports/page-store.ts";
import type { StateMachine } from "../../../../raft/ports/state-machine.ts";
import { Counters } from "../metrics/metrics.ts";
import { loadSnapshot } from "../snapshots/state-loader.ts";
import { CheckpointWriter } from "./checkpoint-writer.ts";
import { Spiller } from "./flush-pages.ts";

export interface FirstCheckpoint {
  readonly pages: PageStore;
  /** A new state machine with pages, which is of no use afterward. */
  readonly stateMachine: StateMachine<unknown>;
  readonly lastIncluded: LogId;
  readonly authorId: NodeId;
  readonly clock: Clock;
}

/**
 * Makes a snapshot the checkpoint of an empty page store, without a copy of the snapshot on disk.
 *
 * @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH`, `DISK_FULL`, `STORAGE_IO_ERROR`
 */
export async function storeAsCheckpoint(
  snapshot: AsyncIterable<Uint8Array>,
  setup: FirstCheckpoint,
): Promise<void> {
  const { pages, stateMachine, lastIncluded } = setup;
  const state = stateMachine.paged;
  invariant(state !== undefined, "only a state with pages has checkpoints");
  state.attach(pages);
  const restoration = stateMachine.restore!();
  const current = await loadSnapshot({
    ...setup,
    file: { label: { lastIncluded }, pieces: () => snapshot },
    restoration,
    spiller: new Spiller(pages, state, true),
    checkWanted: () => undefined,
  });
  restoration.finish(lastIncluded.index);
  stateMachine.configured?.(current);
  const position = { node: { termAt: () => lastIncluded.term }, configuration: { current } };
  await new CheckpointWriter({
    ...setup,
    ...position,
    state,
    counters: new Counters(),
  }).checkpoint();
}
