import type { LogId, LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import { type Entry, entryBytes } from "../../../raft/entry.ts";
import type { LogWrite } from "../../../raft/ports/log-store.ts";

/**
 * Writes that are not yet durable, both in flight and queued, in submission order. If several
 * contain the same index, the newest wins.
 */
export class PendingWrites {
  #writes: LogWrite[] = [];
  /** The log's last index once all pending writes are applied. */
  #last: LogIndex;
  /** The newest pending reset, and the number of pending writes before it. */
  #reset: { readonly base: LogId; before: number } | undefined;

  constructor(last: LogIndex) {
    this.#last = last;
  }

  get length(): number {
    return this.#writes.length;
  }

  get last(): LogIndex {
    return this.#last;
  }

  /** The position set by the newest pending reset, which supersedes all durable entries. */
  get resetTo(): LogId | undefined {
    return this.#reset?.base;
  }

  at(i: number): LogWrite {
    return this.#writes[i]!;
  }

  push(write: LogWrite): void {
    const before = this.#writes.at(-1);
    invariant(
      before === undefined || write.batch > before.batch,
      () => `batch ${write.batch} written after batch ${before?.batch}`,
    );
    if (write.reset !== undefined) {
      this.#reset = { base: write.reset, before: this.#writes.length };
      this.#last = write.reset.index;
    }
    const first = write.entries[0];
    if (first !== undefined) {
      invariant(
        first.index <= this.#last + 1,
        () => `entry ${first.index} leaves a gap after ${this.#last}`,
      );
      const base = this.#reset?.base.index ?? 0;
      invariant(
        first.index > base,
        () => `entry ${first.index} was written after the log was reset to ${base}`,
      );
      this.#last = (first.index + write.entries.length - 1) as LogIndex;
    }
    this.#writes.push(write);
  }

  /** Removes the oldest `count` writes, which are now durable. */
  shift(count: number): void {
    this.#writes.splice(0, count);
    if (this.#reset === undefined) return;
    this.#reset.before -= count;
    if (this.#reset.before < 0) this.#reset = undefined;
  }

  /**
   * Returns the lowest index among the pending entries that have not been replaced, or else one
   * past the end of the log.
   */
  firstIndex(): LogIndex {
    if (this.#reset !== undefined) return (this.#reset.base.index + 1) as LogIndex;
    let first = this.#last + 1;
    for (const write of this.#writes) {
      const entry = write.entries[0];
      if (entry !== undefined && entry.index < first) first = entry.index;
    }
    return first as LogIndex;
  }

  /** Returns pending entries in `[from, to)`, up to `bytesMax` bytes but always at least one. */
  entries(from: LogIndex, to: LogIndex, bytesMax: number): readonly Entry[] {
    const found: Entry[] = [];
    let bytes = 0;
    for (let index = from; index < to; index++) {
      const entry = this.#entryAt(index);
      bytes += entryBytes(entry);
      if (bytes > bytesMax && found.length > 0) break;
      found.push(entry);
    }
    return found;
  }

  #entryAt(index: LogIndex): Entry {
    for (let i = this.#writes.length - 1; i >= 0; i--) {
      const entries = this.#writes[i]!.entries;
      const first = entries[0]?.index;
      if (first === undefined || index < first) continue;
      const entry = entries[index - first];
      invariant(entry !== undefined, () => `entry ${index} was truncated`);
      return entry;
    }
    invariant(false, `entry ${index} is not pending`);
  }
}
