import { LOG_ORIGIN, type LogId, type LogIndex, type Term } from "../../base/ids.ts";
import type { HardState } from "../../raft/effects.ts";
import type { Entry } from "../../raft/entry.ts";
import type { LogWrite } from "../../raft/ports/log-store.ts";

/** A log entry as the checkers see it: its term and payload hash. */
export interface MirrorEntry {
  readonly term: Term;
  readonly hash: number;
}

/** A copy of one node's written or durable log. It ignores purges, but not resets. */
export class MirrorLog {
  readonly entries: MirrorEntry[] = [];
  hardState: HardState | undefined;
  /** The position before the first entry: (0, 0), or a snapshot's last entry. */
  base: LogId = LOG_ORIGIN;

  get lastIndex(): LogIndex {
    return (this.base.index + this.entries.length) as LogIndex;
  }

  at(index: number): MirrorEntry | undefined {
    return this.entries[index - this.base.index - 1];
  }

  termAt(index: number): Term | undefined {
    return index === this.base.index ? this.base.term : this.at(index)?.term;
  }

  /** Whether a snapshot covers this index, regardless of term. */
  covers(index: number): boolean {
    return index < this.base.index;
  }

  /** Whether the entry is present, in the log or in a snapshot. */
  holds(index: number, term: number): boolean {
    return this.covers(index) || this.termAt(index) === term;
  }

  take({ hardState, reset, entries }: Pick<LogWrite, "hardState" | "reset" | "entries">): void {
    if (reset !== undefined) this.restart(reset);
    const first = entries[0];
    if (first !== undefined && first.index !== this.lastIndex + 1) {
      this.entries.length = first.index - this.base.index - 1;
    }
    for (const entry of entries) this.entries.push(mirrorEntry(entry));
    this.hardState = hardState ?? this.hardState;
  }

  /** Discards all entries and continues right after a snapshot. */
  restart(label: LogId): void {
    this.entries.length = 0;
    this.base = label;
  }

  /** Reconciles the log with a snapshot, as opening the log does (rule: log-replay). */
  lay(label: LogId | undefined): void {
    if (label === undefined || this.holds(label.index, label.term)) return;
    this.restart(label);
    const { hardState } = this;
    if ((hardState?.term ?? 0) >= label.term) return;
    const minElectionTimeoutMs = hardState?.minElectionTimeoutMs ?? 0;
    this.hardState = { term: label.term, votedFor: undefined, minElectionTimeoutMs };
  }

  copyFrom(other: MirrorLog): void {
    this.entries.length = 0;
    for (const entry of other.entries) this.entries.push(entry);
    this.hardState = other.hardState;
    this.base = other.base;
  }
}

export function mirrorEntry(entry: Entry): MirrorEntry {
  return { term: entry.term, hash: payloadHash(entry) };
}

/** Returns 1 for a no-op, and a larger hash for a command or membership change. */
export function payloadHash({ payload }: Entry): number {
  if (payload.kind === "noop") return 1;
  if (payload.kind === "command") return hashBytes(payload.command);
  // List the fields, so that the decoder's field order does not affect the hash.
  return hashBytes(new TextEncoder().encode(JSON.stringify(payload.change, changeFields)));
}

const changeFields = ["kind", "nodeId", "nodeIds", "address", "status"];

export function hashBytes(bytes: Uint8Array): number {
  let hash = 0x811c_9dc5;
  let i = 0;
  for (const end = bytes.length - 3; i < end; i += 4) {
    const word = bytes[i]! | (bytes[i + 1]! << 8) | (bytes[i + 2]! << 16) | (bytes[i + 3]! << 24);
    hash = Math.imul(hash ^ word, 0x0100_0193);
    hash ^= hash >>> 15;
  }
  for (; i < bytes.length; i += 1) hash = Math.imul(hash ^ bytes[i]!, 0x0100_0193);
  return (hash >>> 0) + 3;
}
