import { type KvPair, Writer } from "@d-engine/codec";
import type { InParts, LeaseNames } from "@d-engine/kv";
import { etcdPair } from "./etcd-pair.js";
import { pairsSize, writePairs } from "./key-values.js";

/** Pairs to encode between two yields, a few milliseconds of work. */
export const PART_PAIRS = 2_000;

/** Key-value pairs, encoded as response fields. */
export interface EncodedPairs {
  readonly pieces: readonly Uint8Array[];
  readonly bytes: number;
}

/**
 * Incrementally encodes pairs as a repeated field. Their values must not change until it finishes.
 */
export function* encodePairs(
  tag: number,
  pairs: Iterable<KvPair>,
  leases: LeaseNames,
): InParts<EncodedPairs> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  let part: KvPair[] = [];
  const flush = (): void => {
    const writer = new Writer(new Uint8Array(pairsSize(part)));
    writePairs(writer, tag, part);
    pieces.push(writer.finish());
    bytes += writer.position;
    part = [];
  };
  for (const pair of pairs) {
    part.push(etcdPair(pair, leases));
    if (part.length < PART_PAIRS) continue;
    flush();
    yield;
  }
  flush();
  return { pieces, bytes };
}
