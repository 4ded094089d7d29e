import type { BatchId, LogId, LogIndex, NodeId, Term } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { Effects, HardState } from "../effects.ts";
import type { Entry } from "../entry.ts";

/** The state that a node recovered at startup. */
export interface RecoveredState {
  readonly hardState: HardState | undefined;
  readonly base: LogId;
  /** Every retained entry, starting at `base.index + 1`. */
  readonly entries: readonly Entry[];
  /** The newest durable snapshot. The log has already been reconciled with it. */
  readonly snapshot?: LogId | undefined;
}

interface PendingBatch {
  readonly batch: BatchId;
  readonly hardState: HardState | undefined;
  readonly reset: LogId | undefined;
  readonly append: readonly Entry[];
}

/**
 * Models what a node's disk must contain, based only on its effects and acknowledged batches. It
 * also remembers everything that was ever durable, because a message may depend on an entry that a
 * later batch has since replaced. A durable snapshot is reconciled with the log, as recovery would
 * do (rule: log-replay).
 */
export class DurableModel {
  hardState: HardState | undefined;
  #base: LogId | undefined;
  #terms: Term[] = [];
  #snapshot: LogId | undefined;
  #pending: PendingBatch[] = [];
  readonly #everHeld = new Map<LogIndex, Set<Term>>();
  readonly #votes = new Map<Term, NodeId>();

  /** The last entry of the newest durable snapshot. */
  get snapshot(): LogId | undefined {
    return this.#snapshot;
  }

  /** The term that recovery would find at `index`, or `undefined` if it is compacted or absent. */
  termAt(index: LogIndex): Term | undefined {
    const label = this.#snapshot;
    if (label === undefined || this.#inLog(label.index) === label.term) return this.#inLog(index);
    return index === label.index ? label.term : undefined;
  }

  /**
   * Whether this position was ever durable. Positions covered by the base or a snapshot always
   * count.
   */
  everHeld({ term, index }: LogId): boolean {
    if (index <= Math.max(this.#base!.index, this.#snapshot?.index ?? 0)) return true;
    return this.#everHeld.get(index)?.has(term) === true;
  }

  /** The candidate that received a durable vote in `term`, if any. */
  voteIn(term: Term): NodeId | undefined {
    return this.#votes.get(term);
  }

  wrote(effects: Effects): void {
    const { batch, hardState, append, resetLog: reset } = effects;
    if (hardState === undefined && append.length === 0 && reset === undefined) return;
    const newest = this.#pending.at(-1)?.batch ?? 0;
    invariant(batch > newest, () => `batch ${batch} written after ${newest}`);
    this.#pending.push({ batch, hardState, reset, append });
  }

  /** Records that a snapshot, created locally or received, is durable. */
  snapshotSaved(label: LogId): void {
    if (label.index > (this.#snapshot?.index ?? 0)) this.#snapshot = label;
  }

  synced(batch: BatchId): void {
    while (this.#pending.length > 0 && this.#pending[0]!.batch <= batch) this.#completeNext();
  }

  /**
   * Checks and adopts the recovered state. A crash may keep a prefix of the unacknowledged batches,
   * but never loses an acknowledged one.
   */
  recovered(id: NodeId, found: RecoveredState): void {
    if (this.#base === undefined) {
      this.#adopt(found);
      return;
    }
    while (!this.#holdsExactly(found)) {
      invariant(
        this.#pending.length > 0,
        () =>
          `I7: node ${id} starts with term ${found.hardState?.term}, vote ` +
          `${found.hardState?.votedFor} and ${found.entries.length} entries after ` +
          `${found.base.index}, which does not match what it wrote`,
      );
      this.#completeNext();
    }
    this.#pending = [];
    this.#begin(found.base, found.entries);
  }

  #adopt(found: RecoveredState): void {
    this.#snapshot = found.snapshot;
    this.#save(found.hardState);
    this.#begin(found.base, found.entries);
  }

  #completeNext(): void {
    const { hardState, reset, append } = this.#pending.shift()!;
    this.#save(hardState);
    if (reset !== undefined) this.#begin(reset, []);
    this.#append(append);
  }

  #begin(base: LogId, entries: readonly Entry[]): void {
    this.#base = base;
    this.#terms = [];
    this.#append(entries);
  }

  #inLog(index: LogIndex): Term | undefined {
    if (this.#base === undefined) return undefined;
    if (index === this.#base.index) return this.#base.term;
    return this.#terms[index - this.#base.index - 1];
  }

  #save(hardState: HardState | undefined): void {
    if (hardState === undefined) return;
    this.hardState = hardState;
    if (hardState.votedFor !== undefined) this.#votes.set(hardState.term, hardState.votedFor);
  }

  #append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    const at = first.index - this.#base!.index - 1;
    invariant(
      at >= 0 && at <= this.#terms.length,
      () => `gap in the durable log before index ${first.index}`,
    );
    this.#terms.length = at;
    for (const { term, index } of entries) {
      this.#terms.push(term);
      const terms = this.#everHeld.get(index);
      if (terms === undefined) this.#everHeld.set(index, new Set([term]));
      else terms.add(term);
    }
  }

  #holdsExactly({ hardState, base, entries, snapshot }: RecoveredState): boolean {
    if (this.hardState?.term !== hardState?.term) return false;
    if (this.hardState?.votedFor !== hardState?.votedFor) return false;
    if (this.hardState?.minElectionTimeoutMs !== hardState?.minElectionTimeoutMs) return false;
    if ((snapshot?.index ?? 0) < (this.#snapshot?.index ?? 0)) return false;
    // Entries covered by a snapshot may have been purged at any time.
    const modelled = this.#lastIndex();
    if (base.index < this.#base!.index || base.index + entries.length !== modelled) return false;
    return [base, ...entries].every(({ term, index }) => this.termAt(index) === term);
  }

  /** The last index of the log after reconciling it with the snapshot. */
  #lastIndex(): number {
    const label = this.#snapshot;
    if (label !== undefined && this.#inLog(label.index) !== label.term) return label.index;
    return this.#base!.index + this.#terms.length;
  }
}
