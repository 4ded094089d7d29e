import { EngineError } from "../../../../base/errors.ts";
import type { LogId, NodeId } from "../../../../base/ids.ts";
import { invariant } from "../../../../base/invariant.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { PagedState, PageStore } from "../../../../raft/ports/page-store.ts";
import type { StateMachine, StateSnapshot } from "../../../../raft/ports/state-machine.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { encodeSnapshotRecords } from "../../../../wire/codec/snapshot-records.ts";
import type { AppliedConfiguration } from "../membership/applied-configuration.ts";
import type { Counters } from "../metrics/metrics.ts";
import { Pacer } from "../snapshots/pacer.ts";
import { snapshotHead } from "../snapshots/snapshot-head.ts";
import { flushPages } from "./flush-pages.ts";

export interface CheckpointWriterSetup {
  readonly authorId: NodeId;
  readonly node: Pick<RaftNode, "termAt">;
  readonly pages: PageStore;
  readonly state: PagedState;
  readonly stateMachine: Pick<StateMachine, "lastApplied">;
  readonly configuration: Pick<AppliedConfiguration, "current">;
  readonly clock: Clock;
  readonly counters: Counters;
}

/** Writes the changed pages, with or without a root. Calls must not overlap. */
export class CheckpointWriter {
  readonly #setup: CheckpointWriterSetup;
  /** Grows when the state that is being written is no longer wanted. */
  #epoch = 0;

  constructor(setup: CheckpointWriterSetup) {
    this.#setup = setup;
  }

  /** Makes the write in progress fail with `CLOSED`, unless its root is already being written. */
  abandon(): void {
    this.#epoch += 1;
  }

  /** Frees the memory of the changed pages. A start does not use the result. */
  async flush(): Promise<void> {
    const { pages, state, counters } = this.#setup;
    const { bytes } = await flushPages(pages, (file) => state.flush(file), this.#checker());
    counters.checkpointBytes += bytes;
  }

  /** Captures the state at once, between two commands, and resolves when it is durable. */
  async checkpoint(): Promise<LogId> {
    const { pages, state, stateMachine, node, configuration, clock, authorId, counters } =
      this.#setup;
    const index = stateMachine.lastApplied;
    const term = node.termAt(index);
    invariant(term !== undefined, () => `entry ${index} is applied, but its term is unknown`);
    const lastIncluded = { term, index };
    const content = snapshotHead({ authorId, lastIncluded, clock }, configuration.current);
    const checkWanted = this.#checker();
    let root: StateSnapshot | undefined;
    try {
      const freeze = (file: number) => {
        const frozen = state.checkpoint(file);
        root = frozen.root;
        return frozen.flush;
      };
      const { bytes, files } = await flushPages(pages, freeze, checkWanted);
      counters.checkpointBytes += bytes;
      invariant(root?.lastApplied === index, "the checkpoint is not at the last applied entry");
      const pacer = new Pacer(clock);
      for (;;) {
        checkWanted();
        const records = root.next(pieceBytes);
        if (records.length === 0) break;
        content.push(encodeSnapshotRecords(records));
        if (pacer.spent) await pacer.turn();
      }
      await pages.publish(lastIncluded, files, content);
    } finally {
      root?.release();
    }
    counters.checkpointsMade += 1;
    return lastIncluded;
  }

  #checker(): () => void {
    const epoch = this.#epoch;
    return () => {
      if (epoch !== this.#epoch) throw new CheckpointAbandoned("CLOSED", "checkpoint abandoned");
    };
  }
}

export class CheckpointAbandoned extends EngineError {}

const pieceBytes = 64 * 1024;
