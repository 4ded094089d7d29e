import { EngineError } from "../../../../base/errors.ts";
import type { LogId, NodeId } from "../../../../base/ids.ts";
import { invariant } from "../../../../base/invariant.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { countWork } from "../../../../base/work.ts";
import type { StateMachine, StateSnapshot } from "../../../../raft/ports/state-machine.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { encodeSnapshotRecords } from "../../../../wire/codec/snapshot-records.ts";
import type { AppliedConfiguration } from "../membership/applied-configuration.ts";
import { FairShare } from "./fair-share.ts";
import type { LogBudget } from "./log-budget.ts";
import { snapshotHead } from "./snapshot-head.ts";
import type { TrackedTransfer, TransferSpace } from "./transfer-space.ts";

export interface FrozenSnapshotSetup {
  readonly authorId: NodeId;
  readonly node: Pick<RaftNode, "termAt">;
  readonly stateMachine: Required<Pick<StateMachine, "snapshot" | "lastApplied">>;
  readonly configuration: Pick<AppliedConfiguration, "current">;
  readonly clock: Clock;
  readonly budget: Pick<LogBudget, "mark" | "lagBytes" | "excess">;
  /** `undefined` if the node needs the snapshot itself, so that it must not be canceled. */
  readonly space: Pick<TransferSpace, "track"> | undefined;
}

/** A point from which the records can be read again. */
interface Bookmark {
  readonly position: number;
  readonly state: StateSnapshot;
}

/**
 * The state after one entry, encoded as a snapshot on demand while the node keeps running. If the
 * state can be forked, it can be read any number of times, and always yields the same bytes.
 */
export class FrozenSnapshot {
  readonly lastIncluded: LogId;
  readonly #setup: FrozenSnapshotSetup;
  readonly #head: Uint8Array;
  readonly #tracked: TrackedTransfer | undefined;
  /** In ascending order. The first one owns the frozen state. */
  #bookmarks: Bookmark[];
  #ended: Error | undefined;

  /** Captures the state, its position and the configuration atomically. */
  constructor(setup: FrozenSnapshotSetup, createdAtMs = setup.clock.wallMs()) {
    const { stateMachine, node, configuration, authorId, space } = setup;
    const index = stateMachine.lastApplied;
    if (index === 0) {
      const message = "cannot take a snapshot: no entry has been applied yet";
      throw new EngineError("INVALID_REQUEST", message);
    }
    const term = node.termAt(index);
    invariant(term !== undefined, () => `entry ${index} is applied, but its term is unknown`);
    const state = stateMachine.snapshot();
    invariant(
      state.lastApplied === index,
      () => `the snapshot is at entry ${state.lastApplied}, expected ${index}`,
    );
    this.#setup = setup;
    this.lastIncluded = { term, index };
    const clock = { wallMs: () => createdAtMs };
    const origin = { authorId, lastIncluded: this.lastIncluded, clock };
    this.#head = joined(snapshotHead(origin, configuration.current));
    this.#bookmarks = [{ position: this.#head.length, state }];
    this.#tracked = space?.track({
      pinnedBytes: () => state.pinnedBytes ?? 0,
      cancel: (error) => this.release(error),
    });
  }

  get isReleased(): boolean {
    return this.#ended !== undefined;
  }

  /** Gives up the state, after which reads reject with `reason`. Idempotent. */
  release(reason: Error = new EngineError("CLOSED", "the snapshot has been released")): void {
    this.#ended ??= reason;
    this.#tracked?.end();
    this.#bookmarks[0]?.state.release();
    this.#bookmarks = [];
  }

  /**
   * Yields the bytes from position `from` on, in pieces of at most `bytesMax`. Rejects with
   * `DATA_CORRUPTION` at a damaged page, or with the reason for a cancellation.
   */
  async *pieces(bytesMax = Number.POSITIVE_INFINITY, from = 0): AsyncGenerator<Uint8Array, void> {
    for await (const bytes of this.#bytesFrom(from)) {
      for (let at = 0; at < bytes.length; at += bytesMax) {
        const piece = bytes.subarray(at, at + bytesMax);
        this.#tracked?.sent(piece.length);
        yield piece;
      }
    }
  }

  /** Passes all bytes to a function that does not store them, and resolves to their number. */
  async scan(visit: (bytes: Uint8Array) => void): Promise<number> {
    let total = 0;
    for await (const bytes of this.#bytesFrom(0)) {
      this.#tracked?.sent(0);
      visit(bytes);
      total += bytes.length;
    }
    return total;
  }

  /** Encodes at a rate limited by the reader and by other demand for the event loop. */
  async *#bytesFrom(from: number): AsyncGenerator<Uint8Array, void> {
    const { clock, stateMachine, budget, space } = this.#setup;
    // The log keeps growing meanwhile. The further it exceeds the snapshot threshold, the more
    // urgent this snapshot becomes.
    const mark = budget.mark();
    yield this.#head.subarray(from);
    this.#checkHeld();
    const start = this.#bookmarks.reduce((best, one) => (one.position <= from ? one : best));
    const state = start.state.fork?.() ?? start.state;
    let { position } = start;
    // A large snapshot must also keep pace with the log, which would otherwise reach its limit.
    const lagBytes = () => budget.lagBytes(mark, position - start.position);
    const urgency = () => (lagBytes() > 0 ? Number.POSITIVE_INFINITY : budget.excess);
    const kind = space === undefined ? "maintenance" : "transfer";
    const share = new FairShare(clock, () => stateMachine.lastApplied, urgency, kind);
    for (;;) {
      this.#checkHeld();
      share.begin();
      const extraBytes = Math.max(lagBytes(), kind === "transfer" ? transferExtraBytes : 0);
      const { bytes, records, isLast } = encodeStep(state, extraBytes);
      if (records === 0) return;
      countWork("making a snapshot", records + bytes.length / 1024);
      const skipped = Math.max(0, from - position);
      position += bytes.length;
      this.#addBookmark(position, state);
      share.end();
      yield bytes.subarray(skipped);
      if (isLast) return;
      await share.turn();
    }
  }

  #addBookmark(position: number, reader: StateSnapshot): void {
    if (position < this.#bookmarks.at(-1)!.position + bookmarkEveryBytes) return;
    const state = reader.fork?.();
    if (state !== undefined) this.#bookmarks.push({ position, state });
  }

  #checkHeld(): void {
    if (this.#ended !== undefined) throw this.#ended;
  }
}

interface Step {
  readonly bytes: Uint8Array;
  readonly records: number;
  /** Whether the state has no more records. */
  readonly isLast: boolean;
}

/**
 * Encodes the records of one step. It takes up to `extraBytes` more than one piece if the pieces
 * have few records, because large values cost little time per byte.
 */
function encodeStep(state: StateSnapshot, extraBytes: number): Step {
  const piecesMax = Math.min(1 + extraBytes / pieceBytes, stepPiecesMax);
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

/** Bytes per step: well under a millisecond of work, yet enough for efficient disk writes. */
const pieceBytes = 64 * 1024;
const stepPiecesMax = 32;
const stepRecordsMax = 256;
/** A transfer waits for a write or a round trip after each step. */
const transferExtraBytes = 2 * pieceBytes;
/** Bounds what is encoded again when a receiver asks for an earlier chunk. */
const bookmarkEveryBytes = 4 * 2 ** 20;
