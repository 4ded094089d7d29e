import { type BatchId, LOG_ORIGIN, type LogId } from "../../base/ids.ts";
import type { Entry } from "../../raft/entry.ts";
import type { LogWrite, RecoveredLog } from "../../raft/ports/log-store.ts";
import { type MirrorEntry, MirrorLog, mirrorEntry } from "./mirror-log.ts";

/** The log and the newest snapshot or checkpoint that a node found on startup. */
export interface Reopened extends Pick<RecoveredLog, "hardState" | "base"> {
  /** All retained entries, starting right after `base`. */
  readonly entries: readonly Entry[];
  readonly snapshot: LogId | undefined;
}

/**
 * Tracks what was written to one data directory, and how much of it is durable. It outlives the
 * node's processes, and defines what the disk must hold after a restart.
 */
export class NodeMirror {
  readonly nodeId: number;
  readonly written = new MirrorLog();
  readonly durable = new MirrorLog();
  /** Writes that are not durable yet, oldest first. */
  readonly pending: LogWrite[] = [];
  /** The newest durable snapshot or checkpoint, which is reconciled with the log on startup. */
  #snapshot: LogId | undefined;
  /** The highest index that the log was ever asked to purge. */
  #purgedTo = LOG_ORIGIN.index as number;
  readonly #replaced = new Set<string>();
  /** The lost directory that this one replaces. */
  former: NodeMirror | undefined;
  /** The directory was overwritten with an older copy, so its contents are unknown until opened. */
  isCopy = false;
  /** Whether the files of purged entries are being removed. */
  isPurging = false;

  constructor(nodeId: number) {
    this.nodeId = nodeId;
  }

  write(write: LogWrite): void {
    this.written.take(write);
    this.pending.push(write);
  }

  persisted(batch: BatchId): void {
    while (this.pending[0] !== undefined && this.pending[0].batch <= batch) {
      const write = this.pending.shift()!;
      this.#noteReplaced(write);
      this.durable.take(write);
    }
  }

  /** Records that a snapshot or checkpoint is durable under its final name. */
  saved(label: LogId): void {
    if (label.index > (this.#snapshot?.index ?? 0)) this.#snapshot = label;
  }

  /** Whether the entry would survive a crash, in the log or in a snapshot. */
  survives(index: number, term: number): boolean {
    const { durable } = this;
    const label = this.#snapshot;
    if (label === undefined || index > label.index) return durable.holds(index, term);
    return durable.holds(index, term) || index < label.index || label.term === term;
  }

  /** Like `survives`, but also counts this node's lost directories. */
  survived(index: number, term: number): boolean {
    return this.survives(index, term) || this.former?.survived(index, term) === true;
  }

  /** Records a request to purge entries up to and including `upTo`. */
  purged(upTo: LogId): void {
    this.#purgedTo = Math.max(this.#purgedTo, upTo.index);
  }

  /** Whether the entry was once durable and has since been replaced. */
  wasDurable(index: number, term: number): boolean {
    return this.#replaced.has(`${index}/${term}`);
  }

  #noteReplaced({ entries, reset }: LogWrite): void {
    const first =
      reset === undefined
        ? (entries[0]?.index ?? Number.POSITIVE_INFINITY)
        : this.durable.base.index;
    for (let index = first; index <= this.durable.lastIndex; index += 1) {
      this.#replaced.add(`${index}/${this.durable.termAt(index)}`);
    }
  }

  /**
   * Checks a reopened log, and describes any mismatch. The log must hold everything durable, and
   * may hold a prefix of the pending writes, ending within a write because large ones are split.
   * The snapshot is applied on top. Purged entries may or may not be present.
   */
  reopen(found: Reopened): string | undefined {
    const log = new MirrorLog();
    log.base = found.base;
    log.hardState = found.hardState;
    for (const entry of found.entries) log.entries.push(mirrorEntry(entry));
    const expected = new MirrorLog();
    expected.copyFrom(this.durable);
    const mismatch = this.#differs(log, expected, found.snapshot);
    const isExpected = this.isCopy;
    this.isCopy = false;
    const explained =
      isExpected || mismatch === undefined || this.#continues(expected, log, found.snapshot);
    this.pending.length = 0;
    this.isPurging = false;
    this.durable.copyFrom(log);
    this.written.copyFrom(log);
    if (!explained) return mismatch;
    const [savedIndex, foundIndex] = [this.#snapshot?.index ?? 0, found.snapshot?.index ?? 0];
    if (foundIndex >= savedIndex) return undefined;
    return `found a state saved up to ${foundIndex}, but one up to ${savedIndex} was durable`;
  }

  /** Whether some prefix of the pending writes turns `log` into `found`. Mutates `log`. */
  #continues(log: MirrorLog, found: MirrorLog, snapshot: LogId | undefined): boolean {
    for (const { hardState, reset, entries } of this.pending) {
      log.take({ hardState, reset, entries: [] });
      if (this.#differs(found, log, snapshot) === undefined) return true;
      for (const entry of entries) {
        log.take({ hardState: undefined, entries: [entry] });
        if (this.#differs(found, log, snapshot) === undefined) return true;
      }
    }
    return false;
  }

  #differs(found: MirrorLog, before: MirrorLog, snapshot: LogId | undefined): string | undefined {
    const expected = new MirrorLog();
    expected.copyFrom(before);
    expected.lay(snapshot);
    const a = found.hardState;
    const b = expected.hardState;
    if (a?.term !== b?.term || a?.votedFor !== b?.votedFor) {
      return `found hard state ${JSON.stringify(a)}, durable was ${JSON.stringify(b)}`;
    }
    const { index, term } = found.base;
    if (index > Math.max(this.#purgedTo, expected.base.index) || index < expected.base.index) {
      return `found a log starting after ${index}, but it started after ${expected.base.index} and was purged to ${this.#purgedTo}`;
    }
    if (expected.termAt(index) !== term) {
      return `found a log starting after term ${term} at ${index}, expected term ${expected.termAt(index)}`;
    }
    const last = Math.max(found.lastIndex, expected.lastIndex);
    for (let at = index + 1; at <= last; at += 1) {
      const left = found.at(at);
      const right = expected.at(at);
      if (left?.term === right?.term && left?.hash === right?.hash) continue;
      return `found ${describe(left)} at index ${at}, durable was ${describe(right)}`;
    }
    return undefined;
  }
}

function describe(entry: MirrorEntry | undefined): string {
  return entry === undefined ? "nothing" : `an entry of term ${entry.term} (hash ${entry.hash})`;
}
