import { type Slab, varintSize, Writer } from "@d-engine/codec";
import type { NodeIdentity } from "@d-engine/core";
import {
  beginNested,
  bigSize,
  nestedSize,
  numberSize,
  writeBig,
  writeNumber,
} from "./key-values.js";

/** Writes `ResponseHeader`, whose first half never changes. */
export class Headers {
  /** As etcd tells it: a number. */
  readonly clusterId: bigint;
  readonly #who: Uint8Array;
  /** Reads and watches ask for the same one again and again. */
  #newest: { revision: number; term: number; bytes: Uint8Array } | undefined;

  constructor({ clusterId, nodeId }: Pick<NodeIdentity, "clusterId" | "nodeId">) {
    this.clusterId = clusterNumber(clusterId);
    const writer = new Writer(new Uint8Array(2 + bigSize(this.clusterId) + varintSize(nodeId)));
    writer.byte(0x08);
    writeBig(writer, this.clusterId);
    writeNumber(writer, 0x10, nodeId);
    this.#who = writer.finish();
  }

  /** The bytes are shared, and must not be changed. */
  encode(revision: number, term: number): Uint8Array {
    const newest = this.#newest;
    if (newest?.revision === revision && newest.term === term) return newest.bytes;
    const writer = new Writer(new Uint8Array(this.#size(revision, term)));
    this.#write(writer, revision, term);
    this.#newest = { revision, term, bytes: writer.finish() };
    return this.#newest.bytes;
  }

  /** An answer that has nothing but its header, as that of a put. */
  alone(revision: number, term: number, slab: Slab): Uint8Array {
    const size = this.#size(revision, term);
    const writer = new Writer(slab.take(nestedSize(size)));
    beginNested(writer, 0x0a, size);
    this.#write(writer, revision, term);
    return writer.finish();
  }

  #size(revision: number, term: number): number {
    return this.#who.length + numberSize(revision) + numberSize(term);
  }

  #write(writer: Writer, revision: number, term: number): void {
    writer.raw(this.#who);
    writeNumber(writer, 0x18, revision);
    writeNumber(writer, 0x20, term);
  }
}

/** The first 64 bits of the cluster's id, which has 128 in hexadecimal digits. */
export function clusterNumber(id: string): bigint {
  const [digits] = /^[0-9a-f]{16}/.exec(id) ?? [];
  // Given by a storage of the program's own: any number will do that is always the same.
  if (digits === undefined) return BigInt(`0x${Buffer.from(id.padEnd(8)).toString("hex", 0, 8)}`);
  return BigInt(`0x${digits}`) || 1n;
}
