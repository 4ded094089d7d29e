import type {
  PrefixSpace,
  QueueSpace,
  SpaceContents,
} from "../../../client/api/admin/space-types.ts";
import type { InParts } from "../../../store/kv/parts.ts";
import { type KeyRange, lowestByte, prefixRange } from "../../../store/kv/prefix-range.ts";
import { type KvRecord, valueBytes } from "../../../store/kv/records/record.ts";
import type { RecordReader } from "../../../store/kv/records/record-reader.ts";
import { stringToKey } from "../../../wire/codec/key-string.ts";

/** Keys per step, well under a millisecond of work. */
const stepKeys = 1_024;
const queuePattern = /^_coordination\/(jobs|bullmq)\/([^/]+)\//;
/** The indexes of finished jobs. See `queue-keys.ts` in `jobs/store` and in `adapters/bullmq`. */
const finishedIndexes = ["completed/", "completed-v2/", "failed/", "failed-v2/"];

/** Consecutive keys that count as one. Keys have one character per byte. */
interface Group {
  /** The keys below this belong to the group. Comparing is much faster than `startsWith`. */
  readonly end: string;
  readonly first: string;
  last: string;
  keys: number;
  bytes: number;
}

/**
 * Sums the sizes of the keys under `prefix`, by the next part of their names and by queue. Every key
 * is visited, because a sample would miss a few large values. `records` must not change.
 */
export function* measureContents(
  records: RecordReader,
  prefix: string,
  limit: number,
): InParts<SpaceContents> {
  const parts = new LargestGroups(limit, (key) => upToSeparator(key, prefix.length));
  const queues = new LargestGroups(limit, (key) => queuePattern.exec(key)?.[0]);
  const total = { keys: 0, bytes: 0 };
  let range: KeyRange | undefined = prefixRange(prefix);
  while (range !== undefined) {
    range = walkSome(records, range, (key, record) => {
      const bytes = key.length + valueBytes(record);
      total.keys += 1;
      total.bytes += bytes;
      parts.add(key, bytes);
      if (queues.continues(key) || queuePattern.test(key)) queues.add(key, bytes);
    });
    yield;
  }
  const prefixes = parts.finish().map(prefixSpaceOf);
  const rest = prefixes.reduce(
    (left, { keys, bytes }) => ({ keys: left.keys - keys, bytes: left.bytes - bytes }),
    total,
  );
  return {
    ...total,
    prefixes,
    rest,
    queues: queues.finish().map((one) => queueSpaceOf(one, records)),
  };
}

/** Visits one step's keys, and returns the range that is left. */
function walkSome(
  records: RecordReader,
  range: KeyRange,
  visit: (key: string, record: KvRecord) => void,
): KeyRange | undefined {
  let left = stepKeys;
  let rest: KeyRange | undefined;
  records.walk(range, (key, record) => {
    visit(key, record);
    if (--left === 0) rest = { from: key + lowestByte, to: range.to };
    return left > 0;
  });
  return rest;
}

/** Groups keys that arrive in order, and keeps only the largest groups. */
class LargestGroups {
  readonly #limit: number;
  readonly #prefixOf: (key: string) => string | undefined;
  /** Largest first. */
  readonly #largest: Group[] = [];
  #current: Group | undefined;

  /** `prefixOf` returns the start that a key shares with its group, if it can have one. */
  constructor(limit: number, prefixOf: (key: string) => string | undefined) {
    this.#limit = limit;
    this.#prefixOf = prefixOf;
  }

  continues(key: string): boolean {
    return this.#current !== undefined && key < this.#current.end;
  }

  add(key: string, bytes: number): void {
    if (this.#current === undefined || !this.continues(key)) {
      this.#rankCurrent();
      const prefix = this.#prefixOf(key);
      const end = prefix === undefined ? key : prefixRange(prefix).to;
      this.#current = { end, first: key, last: key, keys: 0, bytes: 0 };
    }
    this.#current.last = key;
    this.#current.keys += 1;
    this.#current.bytes += bytes;
  }

  finish(): readonly Group[] {
    this.#rankCurrent();
    return this.#largest;
  }

  #rankCurrent(): void {
    const [group, largest] = [this.#current, this.#largest];
    if (group === undefined || group.bytes <= (largest[this.#limit - 1]?.bytes ?? 0)) return;
    const smaller = largest.findIndex(({ bytes }) => bytes < group.bytes);
    largest.splice(smaller < 0 ? largest.length : smaller, 0, group);
    if (largest.length > this.#limit) largest.pop();
  }
}

/** Session stores and caches that were written for Redis separate the parts of a key with colons. */
function isSeparator(char: string | undefined): boolean {
  return char === "/" || char === ":";
}

function upToSeparator(key: string, from: number): string | undefined {
  for (let at = from; at < key.length; at++) if (isSeparator(key[at])) return key.slice(0, at + 1);
  return undefined;
}

/** Skips the levels that do not divide the group, which saves the user a step for each. */
function prefixSpaceOf({ first, last, keys, bytes }: Group): PrefixSpace {
  let end = 0;
  for (let at = 0; at < first.length && first[at] === last[at]; at++) {
    if (isSeparator(first[at])) end = at + 1;
  }
  return { prefix: stringToKey(keys === 1 ? first : first.slice(0, end)), keys, bytes };
}

function queueSpaceOf({ first, keys, bytes }: Group, records: RecordReader): QueueSpace {
  const [root = "", kind, name = ""] = queuePattern.exec(first) ?? [];
  const counts = finishedIndexes.map((index) => records.count(prefixRange(root + index)));
  const finishedJobs = counts.reduce((sum, count) => sum + count);
  return {
    kind: kind === "bullmq" ? kind : "jobs",
    name: unescaped(name),
    keys,
    bytes,
    finishedJobs,
  };
}

function unescaped(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    // Any client can write a key here, with a name that no queue could have.
    return name;
  }
}
