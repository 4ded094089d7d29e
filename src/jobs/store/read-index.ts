import { textOf } from "../../base/text.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import type { KeyRange } from "../../client/api/kv/range.ts";
import type { JobState } from "../api/job-types.ts";
import type { QueueReader } from "./draft.ts";
import { type QueueKeys, type Span, spanOf, twinOf } from "./queue-keys.ts";

export interface IndexEntry {
  readonly key: string;
  /** The key that the entry would have outside the twin. Entries sort by it. */
  readonly position: string;
  readonly isInTwin: boolean;
  readonly value: Uint8Array;
  readonly modRevision: number;
}

export interface IndexPage {
  readonly entries: readonly IndexEntry[];
  /** The number of entries in the whole span. */
  readonly count: number;
  /** No change up to this revision is missing. */
  readonly revision: number;
}

export interface IndexOptions extends CallOptions, Partial<Span> {
  readonly limit: number;
  readonly order?: "ascending" | "descending";
  /** Leaves out the jobs that are not `EXTENDED`. */
  readonly isTwinOnly?: boolean;
}

/** All index keys of the jobs in a state, including those in the twin. */
export function wholeIndex(keys: QueueKeys, state: JobState): Span {
  return { start: twinOf(keys.indexPrefix(state)), end: keys.index(state).end };
}

/** Reads the index of a state and its twin as one. `start` and `end` are positions. */
export async function readIndex(
  store: QueueReader,
  keys: QueueKeys,
  state: JobState,
  options: IndexOptions,
): Promise<IndexPage> {
  const whole = keys.index(state);
  const { start = whole.start, end = whole.end, isTwinOnly, ...shape } = options;
  const prefix = keys.indexPrefix(state);
  const twin = twinOf(prefix);
  const inTwin = (position: string) =>
    position.startsWith(prefix) ? twin + position.slice(prefix.length) : spanOf(twin).end;
  const read = (from: string, to: string): Promise<KeyRange> | undefined =>
    from === to ? undefined : store.read({ start: from, end: to }, shape);
  const pages = await Promise.all([
    isTwinOnly ? undefined : read(start, end),
    read(inTwin(start), inTwin(end)),
  ]);
  const entries: IndexEntry[] = [];
  let [count, revision] = [0, Number.POSITIVE_INFINITY];
  for (const page of pages) {
    if (page === undefined) continue;
    count += page.count;
    revision = Math.min(revision, page.revision);
    for (const { key: bytes, value, modRevision } of page.entries) {
      const [key, isInTwin] = [textOf(bytes), page === pages[1]];
      const position = isInTwin ? prefix + key.slice(twin.length) : key;
      entries.push({ key, position, isInTwin, value, modRevision });
    }
  }
  // Keys with a twin are ASCII, so strings compare as the store's bytes do.
  if ((pages[1]?.entries.length ?? 0) > 0) {
    const sign = shape.order === "descending" ? -1 : 1;
    entries.sort((a, b) => (a.position < b.position ? -sign : sign));
  }
  return { entries: entries.slice(0, shape.limit), count, revision };
}
