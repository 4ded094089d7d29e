import { EngineError, isEngineError } from "../../../../base/errors.ts";
import type { LogIndex, NodeId } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import type { SnapshotStore } from "../../../../raft/ports/snapshot-store.ts";
import type { StateMachine } from "../../../../raft/ports/state-machine.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import type { AppliedConfiguration } from "../membership/applied-configuration.ts";
import type { Counters } from "../metrics/metrics.ts";
import type { DriverObserver } from "../observer.ts";
import { Cooldown } from "./cooldown.ts";
import { FrozenSnapshot } from "./frozen-snapshot.ts";
import type { LogBudget } from "./log-budget.ts";
import { Pacer } from "./pacer.ts";
import type { TransferSpace } from "./transfer-space.ts";

export interface SnapshotMakerSetup {
  readonly authorId: NodeId;
  readonly node: RaftNode;
  readonly snapshots: SnapshotStore;
  readonly stateMachine: StateMachine<unknown> & SnapshotSource;
  readonly configuration: AppliedConfiguration;
  readonly clock: Clock;
  readonly budget: LogBudget;
  readonly space: TransferSpace;
  readonly logger: Logger;
  readonly counters: Counters;
  readonly observer?: DriverObserver | undefined;
  /** Called when a snapshot has become durable. */
  readonly onMade: () => void;
}

/** A state machine that supports taking and restoring snapshots. */
export type SnapshotSource = Required<Pick<StateMachine, "snapshot" | "restore">>;

/**
 * Writes snapshots of the local state, on demand or when the `LogBudget` says that one is
 * due. The state and its label are captured atomically, then written in pieces while the node
 * keeps running.
 *
 * A failed snapshot never stops the node, even after a disk error, because nothing depends on an
 * incomplete snapshot and the log is untouched. The retry uses a new file. If the disk is
 * permanently broken, a log write will detect it.
 */
export class SnapshotMaker {
  readonly #setup: SnapshotMakerSetup;
  readonly #backOff: Cooldown;
  /** Shared by the callers waiting for a snapshot whose state has not been captured yet. */
  #callers: PromiseWithResolvers<SnapshotLabel> | undefined;
  #running: Promise<void> | undefined;
  /** Incremented when an installed snapshot makes the one in progress obsolete. */
  #epoch = 0;
  #closed = false;
  /** The last index of the snapshot in progress. */
  index: LogIndex | undefined;

  constructor(setup: SnapshotMakerSetup) {
    this.#setup = setup;
    this.#backOff = new Cooldown(setup.clock);
  }

  get running(): boolean {
    return this.#running !== undefined;
  }

  /** Starts a snapshot if one is due. */
  check(): void {
    if (this.#setup.budget.isDue) this.begin();
  }

  /** Starts a snapshot unless one is in progress or has just failed. */
  begin(): void {
    if (this.#closed || this.#running !== undefined || !this.#backOff.over) return;
    this.#start();
  }

  /**
   * Resolves with the label of a durable snapshot that includes everything applied so far.
   * Concurrent calls share a snapshot. A call made while one is being written waits for the next,
   * since the current one may not include the caller's writes.
   */
  save(): Promise<SnapshotLabel> {
    if (this.#closed) return Promise.reject(closing());
    this.#callers ??= Promise.withResolvers();
    const { promise } = this.#callers;
    if (this.#running === undefined) this.#start();
    return promise;
  }

  /**
   * Abandons the snapshot in progress after a snapshot from another node has replaced the state.
   */
  installed(): void {
    this.#epoch += 1;
  }

  /** Aborts the snapshot in progress and resolves once it has stopped. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#callers?.reject(closing());
    this.#callers = undefined;
    await this.#running;
  }

  #start(): void {
    this.#running = this.#run().finally(() => {
      this.#running = undefined;
      if (this.#callers !== undefined) this.#start();
    });
  }

  async #run(): Promise<void> {
    // Yield first. The label would be exact in the middle of a slice too, but the core learns the
    // applied index only when the slice ends.
    await new Pacer(this.#setup.clock).turn();
    const callers = this.#callers;
    this.#callers = undefined;
    try {
      const label = await this.#make();
      this.#backOff.succeeded();
      callers?.resolve(label);
    } catch (error) {
      if (!this.#closed) reportFailed(this.#setup, error, this.#backOff.failed());
      callers?.reject(this.#closed ? closing() : error);
    }
  }

  async #make(): Promise<SnapshotLabel> {
    if (this.#closed) throw closing();
    const { snapshots, budget, stateMachine, space, clock, onMade } = this.#setup;
    const { newest } = snapshots;
    if (newest !== undefined && newest.lastIncluded.index >= stateMachine.lastApplied) {
      return newest;
    }
    const startedMs = clock.nowMs();
    // Without checkpoints, only a snapshot lets the log be purged, so it may use the reserve.
    const frozen = new FrozenSnapshot({
      ...this.#setup,
      space: budget.isPaged ? space : undefined,
    });
    this.index = frozen.lastIncluded.index;
    const epoch = this.#epoch;
    const mark = budget.mark();
    try {
      const label = await this.#write(frozen, epoch);
      if (epoch === this.#epoch && !budget.isPaged) budget.covered(mark);
      reportMade(this.#setup, label, startedMs);
      onMade();
      return label;
    } finally {
      this.index = undefined;
      frozen.release();
    }
  }

  async #write(frozen: FrozenSnapshot, epoch: number): Promise<SnapshotLabel> {
    const { snapshots, budget } = this.#setup;
    if (budget.removesDisplacedFirst) await snapshots.removeDisplaced?.();
    const writer = await snapshots.create(frozen.lastIncluded);
    try {
      for await (const piece of frozen.pieces()) {
        this.#checkWanted(epoch);
        await writer.write(piece);
      }
      this.#checkWanted(epoch);
      return await writer.commit();
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  #checkWanted(epoch: number): void {
    if (this.#closed) throw closing();
    if (epoch === this.#epoch) return;
    throw new EngineError(
      "INVALID_REQUEST",
      "a newer snapshot from another node was installed while this one was being written; save again",
    );
  }
}

type Reporting = Pick<SnapshotMakerSetup, "counters" | "logger" | "observer" | "clock">;

export function reportMade(setup: Reporting, label: SnapshotLabel, startedMs: number): void {
  const { counters, logger, observer, clock } = setup;
  counters.snapshotsMade += 1;
  counters.snapshotBytesMade += label.bytes;
  const tookMs = Math.round(clock.nowMs() - startedMs);
  const { index } = label.lastIncluded;
  logger.info(`snapshot up to entry ${index}: ${label.bytes} bytes in ${tookMs} ms`);
  observer?.snapshotMade(label, tookMs);
}

export function reportFailed(
  { counters, logger }: Reporting,
  error: unknown,
  delayMs: number,
): void {
  counters.snapshotsFailed += 1;
  const why = error instanceof Error ? error.message : String(error);
  const expected = isEngineError(error, "DISK_FULL") || isEngineError(error, "INVALID_REQUEST");
  const line = `snapshot failed, next attempt in ${delayMs} ms at the earliest`;
  logger[expected ? "warn" : "error"](`${line}: ${why}`, { error });
}

export function closing(): EngineError {
  return new EngineError("CLOSED", "snapshot aborted because the engine is closing");
}
