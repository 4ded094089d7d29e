import { encodeSnapshotRecords } from "@d-engine/codec";
import type { Logger, LogIndex } from "@d-engine/core";
import {
  type Clock,
  countWork,
  EngineError,
  invariant,
  isEngineError,
  type LogId,
  type MembershipConfiguration,
  type NodeId,
  type RaftNode,
  type SnapshotLabel,
  type SnapshotStore,
  type SnapshotWriter,
  type StateMachine,
  type StateSnapshot,
} from "@d-engine/core";
import type { AppliedConfiguration } from "../membership/applied-configuration.js";
import type { Counters } from "../metrics/metrics.js";
import type { DriverObserver } from "../observer.js";
import { Cooldown } from "./cooldown.js";
import { Deferred } from "./deferred.js";
import { FairShare } from "./fair-share.js";
import type { LogBudget } from "./log-budget.js";
import { Pacer } from "./pacer.js";
import { snapshotHead } from "./snapshot-head.js";

export interface SnapshotMakerSetup {
  readonly authorId: NodeId;
  readonly node: RaftNode;
  readonly snapshots: SnapshotStore;
  readonly stateMachine: StateMachine<unknown> & SnapshotSource;
  readonly configuration: AppliedConfiguration;
  readonly clock: Clock;
  readonly budget: LogBudget;
  readonly logger: Logger;
  readonly counters: Counters;
  readonly observer?: DriverObserver | undefined;
  /** Called when a snapshot has become durable. */
  readonly onMade: () => void;
}

/** A state machine that supports taking and restoring snapshots. */
export type SnapshotSource = Required<Pick<StateMachine, "snapshot" | "restore">>;

interface Step {
  readonly bytes: Uint8Array;
  readonly records: number;
  /** Whether the state has no more records. */
  readonly isLast: boolean;
}

interface Frozen {
  readonly lastIncluded: LogId;
  readonly configuration: MembershipConfiguration;
  readonly state: StateSnapshot;
}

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
  #callers: Deferred<SnapshotLabel> | undefined;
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
    this.#callers ??= new Deferred();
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
      if (!this.#closed) this.#failed(error);
      callers?.reject(this.#closed ? closing() : error);
    }
  }

  async #make(): Promise<SnapshotLabel> {
    if (this.#closed) throw closing();
    const { snapshots, budget, stateMachine, counters, observer, logger, clock, onMade } =
      this.#setup;
    const { newest } = snapshots;
    if (newest !== undefined && newest.lastIncluded.index >= stateMachine.lastApplied) {
      return newest;
    }
    const startedMs = clock.nowMs();
    const frozen = this.#freeze();
    this.index = frozen.lastIncluded.index;
    const epoch = this.#epoch;
    const mark = budget.mark();
    try {
      const label = await this.#write(frozen, epoch);
      if (epoch === this.#epoch && !budget.isPaged) budget.covered(mark);
      counters.snapshotsMade += 1;
      counters.snapshotBytesMade += label.bytes;
      const tookMs = Math.round(clock.nowMs() - startedMs);
      const { index } = label.lastIncluded;
      logger.info(`snapshot up to entry ${index}: ${label.bytes} bytes in ${tookMs} ms`);
      observer?.snapshotMade(label, tookMs);
      onMade();
      return label;
    } finally {
      this.index = undefined;
      frozen.state.release();
    }
  }

  /** Captures the state, label and configuration atomically. */
  #freeze(): Frozen {
    const { stateMachine, node, configuration } = this.#setup;
    const index = stateMachine.lastApplied;
    if (index === 0) {
      throw new EngineError(
        "INVALID_REQUEST",
        "cannot take a snapshot: no entry has been applied yet",
      );
    }
    const term = node.termAt(index);
    invariant(term !== undefined, () => `entry ${index} is applied, but its term is unknown`);
    const state = stateMachine.snapshot();
    invariant(
      state.lastApplied === index,
      () => `the snapshot is at entry ${state.lastApplied}, expected ${index}`,
    );
    return { lastIncluded: { term, index }, configuration: configuration.current, state };
  }

  async #write(frozen: Frozen, epoch: number): Promise<SnapshotLabel> {
    const { snapshots, budget, clock, authorId } = this.#setup;
    const { lastIncluded, configuration, state } = frozen;
    const head = snapshotHead({ authorId, lastIncluded, clock }, configuration);
    if (budget.removesDisplacedFirst) await snapshots.removeDisplaced?.();
    const writer = await snapshots.create(lastIncluded);
    try {
      this.#checkWanted(epoch);
      for (const piece of head) await writer.write(piece);
      await this.#writeRecords(writer, state, epoch);
      return await writer.commit();
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  /** Writes the records at a rate limited by the disk and by other demand for the event loop. */
  async #writeRecords(writer: SnapshotWriter, state: StateSnapshot, epoch: number): Promise<void> {
    const { clock, stateMachine, budget } = this.#setup;
    // The log keeps growing meanwhile. The further it exceeds the snapshot threshold, the more
    // urgent this snapshot becomes.
    const mark = budget.mark();
    // A large snapshot must also keep pace with the log, which would otherwise reach its limit.
    const lagBytes = () => budget.lagBytes(mark, writer.bytes);
    const urgency = () => (lagBytes() > 0 ? Number.POSITIVE_INFINITY : budget.excess);
    const share = new FairShare(clock, () => stateMachine.lastApplied, urgency);
    for (;;) {
      this.#checkWanted(epoch);
      share.begin();
      const { bytes, records, isLast } = encodeStep(state, lagBytes());
      if (records === 0) return;
      countWork("making a snapshot", records + bytes.length / 1024);
      const written = writer.write(bytes);
      share.end();
      await written;
      if (isLast) return;
      await share.turn();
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

  #failed(error: unknown): void {
    const { counters, logger } = this.#setup;
    const delayMs = this.#backOff.failed();
    counters.snapshotsFailed += 1;
    const why = error instanceof Error ? error.message : String(error);
    const expected = isEngineError(error, "DISK_FULL") || isEngineError(error, "INVALID_REQUEST");
    const line = `snapshot failed, next attempt in ${delayMs} ms at the earliest`;
    logger[expected ? "warn" : "error"](`${line}: ${why}`, { error });
  }
}

/**
 * Encodes the records of one step. To make up for a lag, a step takes several pieces if they have
 * few records, because large values cost little time per byte.
 */
function encodeStep(state: StateSnapshot, lagBytes: number): Step {
  const piecesMax = Math.min(1 + lagBytes / pieceBytes, stepPiecesMax);
  const pieces: Uint8Array[] = [];
  let [records, isLast] = [0, false];
  while (!isLast && pieces.length < piecesMax && records < stepRecordsMax) {
    const next = state.next(pieceBytes);
    records += next.length;
    isLast = next.length === 0;
    if (!isLast) pieces.push(encodeSnapshotRecords(next));
  }
  return { bytes: pieces.length === 1 ? pieces[0]! : joined(pieces), records, isLast };
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
  }
  return bytes;
}

function closing(): EngineError {
  return new EngineError("CLOSED", "snapshot aborted because the engine is closing");
}

/** Bytes per step: well under a millisecond of work, yet enough for efficient disk writes. */
const pieceBytes = 64 * 1024;
const stepPiecesMax = 32;
const stepRecordsMax = 256;
