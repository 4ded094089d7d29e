import type { KvStateMachine } from "@d-engine/kv";
import { LongRead } from "../driver/reads/pending-read.js";
import { AnswerBytes } from "./answer-bytes.js";

/** Keys that are read in one part: about a millisecond of work. */
const PART = 1_000;

/** The keys below a prefix, all from one revision. */
export interface Scanned<Entry> {
  readonly entries: readonly Entry[];
  readonly revision: number;
}

export interface ScanParts<Entry> {
  readonly prefix: Uint8Array;
  /** Makes an entry of the answer; key and value are views of the state. */
  readonly take: (key: Uint8Array, value: Uint8Array) => Entry;
  /** The answer may have about so many bytes; no bound without it. */
  readonly bytesMax?: number | undefined;
}

/**
 * Reads all keys below a prefix: at once if they are few, otherwise in parts, from a view of the state
 * as it is now.
 *
 * @throws EngineError `INVALID_REQUEST` when the answer would be larger than allowed, before it is built
 */
export function scanAll<Entry>(
  store: KvStateMachine,
  { prefix, take, bytesMax = Number.POSITIVE_INFINITY }: ScanParts<Entry>,
): Scanned<Entry> | LongRead<Scanned<Entry>> {
  const size = new AnswerBytes(bytesMax, "scan a longer prefix");
  const entries: Entry[] = [];
  /** Takes the next part over; where to go on, unless that was the last. */
  const add = (source: Pick<KvStateMachine, "scanPrefix">, after?: Uint8Array) => {
    const part = source.scanPrefix(prefix, PART, after);
    for (const { key, value } of part.entries) {
      size.add(key, value);
      entries.push(take(key, value));
    }
    return part.more ? part.entries.at(-1)?.key : undefined;
  };
  const { revision } = store;
  const first = add(store);
  if (first === undefined) return { entries, revision };
  const view = store.view();
  return new LongRead(
    (function* () {
      for (let after: Uint8Array | undefined = first; after !== undefined; ) {
        yield;
        after = add(view, after);
      }
      return { entries, revision };
    })(),
  );
}
