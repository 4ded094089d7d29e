import type { EngineClient } from "../../../client/api/engine-client.ts";
import type { KeyRange, RangeOptions } from "../../../client/api/kv/range.ts";
import { type Binary, binaryOf } from "../binary.ts";
import { type Span, selectionOf } from "./layout.ts";

export interface Row {
  readonly key: Binary;
  readonly value: Binary;
}

export interface StoredRow extends Row {
  readonly modRevision: number;
}

export interface Shape {
  readonly limit?: number;
  readonly isDescending?: boolean;
  readonly keysOnly?: boolean;
}

/** Further reads wait, so that a large command stays within the engine's limit on pending reads. */
const readsInFlightMax = 128;
const pageKeysMax = 5_000;

/**
 * Reads the store at one revision, that of its first read. Writers therefore cannot starve a reader. Any
 * read may reject with `COMPACTED`, after which the caller starts over.
 */
export class Snapshot {
  readonly #client: EngineClient;
  readonly #lanes: Promise<unknown>[] = [];
  #reads = 0;
  #first: Promise<KeyRange> | undefined;

  constructor(client: EngineClient) {
    this.#client = client;
  }

  async rows(keys: Span | Binary, shape: Shape = {}): Promise<StoredRow[]> {
    const { limit = Number.POSITIVE_INFINITY, isDescending = false, keysOnly = false } = shape;
    const order = isDescending ? "descending" : "ascending";
    const rows: StoredRow[] = [];
    let rest = keys;
    while (rows.length < limit && (typeof rest === "string" || rest.from < rest.to)) {
      const pageKeys = Math.min(limit - rows.length, pageKeysMax);
      const { entries, more } = await this.#read(rest, { limit: pageKeys, order, keysOnly });
      for (const { key, value, modRevision } of entries)
        rows.push({ key: binaryOf(key), value: binaryOf(value), modRevision });
      if (!more || typeof rest === "string") break;
      const last = rows.at(-1)!.key;
      rest = isDescending ? { from: rest.from, to: last } : { from: `${last}\0`, to: rest.to };
    }
    return rows;
  }

  async count(span: Span): Promise<number> {
    return span.from < span.to ? (await this.#read(span, { countOnly: true })).count : 0;
  }

  /** Whether `row` is unchanged at the present, and not only in this snapshot. */
  async isCurrent(row: StoredRow): Promise<boolean> {
    const { entries } = await this.#inLane(() => this.#range(row.key, { keysOnly: true }));
    return entries[0]?.modRevision === row.modRevision;
  }

  #read(keys: Span | Binary, options: RangeOptions): Promise<KeyRange> {
    if (this.#first === undefined) {
      this.#first = this.#range(keys, options);
      return this.#first;
    }
    return this.#first.then((first) => {
      const { revision } = first;
      // A store that was never written is empty, and has no revision to ask for.
      return revision === 0
        ? first
        : this.#inLane(() => this.#range(keys, { ...options, revision }));
    });
  }

  #inLane(read: () => Promise<KeyRange>): Promise<KeyRange> {
    const lane = this.#reads++ % readsInFlightMax;
    const result = this.#lanes[lane]?.then(read) ?? read();
    this.#lanes[lane] = result;
    return result;
  }

  #range(keys: Span | Binary, options: RangeOptions): Promise<KeyRange> {
    return this.#client.range(selectionOf(keys), { ...options, consistency: "linearizable" });
  }
}
