import {
  type BatchId,
  LOG_ORIGIN,
  type LogId,
  type LogIndex,
  type Term,
} from "../../../src/base/ids.ts";
import type { Effects, HardState } from "../../../src/raft/effects.ts";
import type { Entry } from "../../../src/raft/entry.ts";
import type { Envelope } from "../../../src/raft/message.ts";
import { at, batch } from "./messages.ts";

interface Write {
  readonly batch: BatchId;
  readonly hardState: HardState | undefined;
  readonly reset: LogId | undefined;
  readonly append: readonly Entry[];
  readonly commitIndex: LogIndex;
  /** Messages waiting for this batch to be durable. */
  readonly waiting: Envelope[];
}

/** The last batch that became durable, and the messages it released. */
export interface Completed {
  readonly batch: BatchId;
  readonly released: readonly Envelope[];
}

/**
 * A node's disk, on which numbered batches become durable in order when the test says so. A
 * snapshot is represented only by its last entry.
 */
export class MemoryDisk {
  hardState: HardState | undefined;
  /** The position just before the first entry. */
  base: LogId = LOG_ORIGIN;
  /** The durable entries, starting at `base.index + 1`. */
  entries: Entry[] = [];
  commitIndex = at(0);
  snapshot: LogId | undefined;
  #pending: Write[] = [];
  #durable = batch(0);

  get pendingCount(): number {
    return this.#pending.length;
  }

  get lastIndex(): LogIndex {
    return at(this.base.index + this.entries.length);
  }

  termAt(index: LogIndex): Term | undefined {
    if (index === this.base.index) return this.base.term;
    return this.entries[index - this.base.index - 1]?.term;
  }

  /** Reads durable entries in `[from, to)`, or returns `undefined` if `from` has been purged. */
  read(from: LogIndex, to: LogIndex): readonly Entry[] | undefined {
    if (from <= this.base.index) return undefined;
    return this.entries.slice(from - this.base.index - 1, to - this.base.index - 1);
  }

  /**
   * Queues a step's writes and holds back the messages that must wait for them. Returns those that
   * need not wait.
   */
  take(effects: Effects, commitIndex: LogIndex): readonly Envelope[] {
    const { hardState, append, resetLog: reset, sendAfterPersist } = effects;
    if (hardState !== undefined || append.length > 0 || reset !== undefined) {
      const write = { batch: effects.batch, hardState, reset, append, commitIndex };
      this.#pending.push({ ...write, waiting: [...sendAfterPersist] });
      return [];
    }
    if (effects.batch <= this.#durable) return sendAfterPersist;
    this.#pending.find((write) => write.batch === effects.batch)!.waiting.push(...sendAfterPersist);
    return [];
  }

  /** Makes the oldest writes durable. Returns `undefined` if none is pending. */
  complete(count: number): Completed | undefined {
    const done = this.#pending.splice(0, count);
    for (const write of done) this.#keep(write);
    const last = done.at(-1);
    if (last === undefined) return undefined;
    this.#durable = last.batch;
    return { batch: last.batch, released: done.flatMap((write) => write.waiting) };
  }

  /**
   * Simulates power loss. The first `kept` unfinished writes survive without being acknowledged.
   */
  crash(kept: number): void {
    for (const write of this.#pending.splice(0, kept)) this.#keep(write);
    this.#pending = [];
    this.#durable = batch(0);
  }

  /** Deletes entries at or below `base`, which must be in the log. */
  purge(base: LogId): void {
    if (base.index <= this.base.index) return;
    this.entries.splice(0, base.index - this.base.index);
    this.base = base;
  }

  /** Reconciles the log with the snapshot, as recovery does (rule: log-replay). */
  recover(): void {
    const label = this.snapshot;
    if (label === undefined) return;
    if (this.termAt(label.index) !== label.term) this.#begin(label);
    this.commitIndex = at(Math.max(this.commitIndex, label.index));
  }

  #begin(base: LogId): void {
    this.base = base;
    this.entries = [];
  }

  #keep(write: Write): void {
    if (write.hardState !== undefined) this.hardState = write.hardState;
    if (write.reset !== undefined) this.#begin(write.reset);
    const first = write.append[0];
    if (first !== undefined) {
      this.entries.length = first.index - this.base.index - 1;
      for (const entry of write.append) this.entries.push(entry);
    }
    this.commitIndex = at(Math.min(write.commitIndex, this.lastIndex));
  }
}
