import { countWork } from "../../../base/work.ts";
import { compareKeys, type KeyRange } from "../prefix-range.ts";
import { ascending, descending } from "../records/merged-records.ts";
import { EventCell } from "./event-cell.ts";
import type { EventLog } from "./event-log.ts";

/** An event that created or deleted a key. */
export interface PresenceChange {
  readonly key: string;
  readonly revision: number;
  readonly isDelete: boolean;
}

/** The changes among some consecutive events, sorted by key and then by revision. */
interface Block {
  /** The ordinal after the last event that has been read. */
  end: number;
  readonly changes: PresenceChange[];
}

/** Events per block: few enough to read in a millisecond, enough to keep the list short. */
export const BLOCK_EVENTS = 1024;

/** The changes to keep between reads: all those of a history of the default size. */
const cachedChangesMax = 128 * 1024;

/**
 * Finds the keys that were created or deleted since a revision. Only reads of the past need this,
 * so the index is built from the events when they ask, and costs a write nothing. A page of the
 * past then takes one search per later block.
 */
export class PresenceChanges {
  readonly #log: EventLog;
  readonly #blocks = new Map<number, Block>();
  #cachedChanges = 0;

  constructor(log: EventLog) {
    this.#log = log;
  }

  /** Yields a key's changes after `revision`, oldest first. */
  *of(key: string, revision: number): Generator<PresenceChange, void> {
    for (const changes of this.#since(revision)) {
      for (let at = lowerBound(changes, key); changes[at]?.key === key; at++) {
        if (changes[at]!.revision > revision) yield changes[at]!;
      }
    }
  }

  /** Lazily yields the first delete after `revision` of each key in `range`, in key order. */
  deletes(revision: number, range: KeyRange, isDescending: boolean): Iterable<PresenceChange> {
    const lists = [...this.#since(revision)].flatMap((changes) => {
      const [from, to] = [lowerBound(changes, range.from), lowerBound(changes, range.to)];
      return from < to ? [firstDeletes(changes, from, to, revision, isDescending)] : [];
    });
    return lists.length === 0 ? [] : union(lists, isDescending ? descending : ascending);
  }

  /** Returns how many more keys `range` had at `revision` than it has now. */
  keysLost(revision: number, range: KeyRange): number {
    let lost = 0;
    for (const changes of this.#since(revision)) {
      const [from, to] = [lowerBound(changes, range.from), lowerBound(changes, range.to)];
      for (let at = from; at < to; at++) {
        const change = changes[at]!;
        if (change.revision > revision) lost += change.isDelete ? 1 : -1;
      }
      countWork("reading keys", Math.max(0, to - from) / changesPerStep);
    }
    return lost;
  }

  /** Forgets the blocks whose events have all been dropped. */
  trim(): void {
    for (const number of this.#blocks.keys()) {
      if ((number + 1) * BLOCK_EVENTS <= this.#log.dropped) this.#forget(number);
    }
  }

  *#since(revision: number): Generator<readonly PresenceChange[], void> {
    const end = this.#log.end.ordinal;
    const first = this.#log.positionOf(revision + 1).ordinal;
    if (first === end) return;
    for (let number = Math.floor(first / BLOCK_EVENTS); number * BLOCK_EVENTS < end; number++) {
      countWork("reading keys", 1);
      yield this.#block(number, Math.min(end, (number + 1) * BLOCK_EVENTS)).changes;
    }
  }

  #block(number: number, end: number): Block {
    const { events, dropped } = this.#log;
    const block = this.#blocks.get(number) ?? { end: number * BLOCK_EVENTS, changes: [] };
    if (block.end === end) return block;
    this.#forget(number);
    const from = Math.max(block.end, dropped);
    const cursor = events.cursorAtRank(from - dropped);
    for (let ordinal = from; ordinal < end; ordinal++, cursor.next()) {
      const { revision, isDelete, isCreate } = cell.open(cursor);
      if (isDelete || isCreate) block.changes.push({ key: cell.key, revision, isDelete });
    }
    countWork("reading keys", (end - from) / eventsPerStep);
    block.end = end;
    // The sort is stable, so the changes of one key stay in revision order.
    block.changes.sort((a, b) => compareKeys(a.key, b.key));
    // A larger history keeps the blocks that it has. Replacing them would make every search miss.
    if (this.#cachedChanges + block.changes.length <= cachedChangesMax) {
      this.#blocks.set(number, block);
      this.#cachedChanges += block.changes.length;
    }
    return block;
  }

  #forget(number: number): void {
    this.#cachedChanges -= this.#blocks.get(number)?.changes.length ?? 0;
    this.#blocks.delete(number);
  }
}

const changesPerStep = 16;
const eventsPerStep = 8;
const cell = new EventCell();

type Changes = Generator<PresenceChange, void>;

function lowerBound(changes: readonly PresenceChange[], key: string): number {
  let low = 0;
  let high = changes.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (changes[middle]!.key < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

function* firstDeletes(
  changes: readonly PresenceChange[],
  from: number,
  to: number,
  revision: number,
  isDescending: boolean,
): Changes {
  let found: PresenceChange | undefined;
  for (let at = from; at < to; at++) {
    const change = changes[isDescending ? from + to - 1 - at : at]!;
    if (!change.isDelete || change.revision <= revision) continue;
    if (found !== undefined && found.key !== change.key) yield found;
    if (found?.key !== change.key || change.revision < found.revision) found = change;
  }
  if (found !== undefined) yield found;
}

/** Merges pairwise, so that a key costs one comparison per doubling of the number of sources. */
function union(sources: readonly Changes[], isBefore: typeof ascending): Changes {
  if (sources.length === 1) return sources[0]!;
  const half = sources.length >>> 1;
  const older = union(sources.slice(0, half), isBefore);
  return merge(older, union(sources.slice(half), isBefore), isBefore);
}

/** For a key that both sources have, yields the change of the older one. */
function* merge(older: Changes, newer: Changes, isBefore: typeof ascending): Changes {
  let a = older.next().value ?? undefined;
  let b = newer.next().value ?? undefined;
  while (a !== undefined || b !== undefined) {
    const change = a === undefined || (b !== undefined && isBefore(b.key, a.key)) ? b! : a;
    yield change;
    if (a?.key === change.key) a = older.next().value ?? undefined;
    if (b?.key === change.key) b = newer.next().value ?? undefined;
  }
}
