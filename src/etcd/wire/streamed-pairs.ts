import type { InParts } from "../../store/kv/parts.ts";
import type { LeaseNames } from "../../store/kv/store-state.ts";
import type { KvPair } from "../../wire/codec/kv-command.ts";
import { Writer } from "../../wire/codec/writer.ts";
import { type AliasSource, type EtcdPair, etcdPair } from "./etcd-pair.ts";
import { pairsSize, writePairs } from "./key-values.ts";

/** Pairs to handle between two yields, a few milliseconds of work. */
export const PART_PAIRS = 2_000;

/** The approximate size of one piece of a large response. */
export const PIECE_BYTES = 256 * 1024;

/** Key-value pairs that are measured now, and encoded as the client reads them. */
export interface StreamedPairs {
  /** Their size as a repeated field. */
  readonly bytes: number;
  pieces(tag: number): AsyncIterable<Uint8Array>;
}

/** Incrementally measures pairs. `pairs` must yield the same ones each time. */
export function* measurePairs(
  pairs: () => Iterable<KvPair>,
  leases: LeaseNames,
): InParts<StreamedPairs> {
  const encoder = new PairEncoder(leases);
  let bytes = 0;
  let count = 0;
  for (const batch of batchesOf(pairs())) {
    bytes += encoder.sizeOf(batch);
    count += batch.length;
    if (count < PART_PAIRS) continue;
    count = 0;
    yield;
  }
  return { bytes, pieces: (tag) => encoder.encodeAll(tag, batchesOf(pairs())) };
}

/** Splits pairs into batches that each make one piece. */
export function* batchesOf(pairs: Iterable<EtcdPair>): Generator<readonly KvPair[], void> {
  let batch: KvPair[] = [];
  let bytes = 0;
  for (const pair of pairs) {
    batch.push(pair);
    bytes += pair.key.length + (pair.stored ?? pair.value).length;
    if (batch.length < PART_PAIRS && bytes < PIECE_BYTES) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}

/** Encodes pairs as a repeated field. */
export function encodePairs(tag: number, pairs: readonly EtcdPair[]): Uint8Array {
  const writer = new Writer(new Uint8Array(pairsSize(pairs)));
  writePairs(writer, tag, pairs);
  return writer.finish();
}

/** Encodes pairs to the size that it measured, even if their leases' aliases are dropped since. */
export class PairEncoder implements AliasSource {
  readonly hasNoAliases: boolean;
  readonly #leases: LeaseNames;
  readonly #aliases = new Map<number, bigint>();

  constructor(leases: LeaseNames) {
    this.#leases = leases;
    this.hasNoAliases = leases.hasNoAliases;
  }

  aliasOf(lease: number): bigint {
    const alias = this.#aliases.get(lease) ?? this.#leases.aliasOf(lease);
    this.#aliases.set(lease, alias);
    return alias;
  }

  sizeOf(batch: readonly KvPair[]): number {
    return pairsSize(batch.map((pair) => etcdPair(pair, this)));
  }

  encode(tag: number, batch: readonly KvPair[]): Uint8Array {
    return encodePairs(
      tag,
      batch.map((pair) => etcdPair(pair, this)),
    );
  }

  async *encodeAll(
    tag: number,
    batches: Iterable<readonly KvPair[]> | AsyncIterable<readonly KvPair[]>,
  ): AsyncGenerator<Uint8Array, void> {
    for await (const batch of batches) yield this.encode(tag, batch);
  }
}
