import type { NodeIdentity } from "../../raft/ports/storage-engine.ts";
import type { Slab } from "../../wire/codec/slab.ts";
import { varintSize } from "../../wire/codec/wire-type.ts";
import { Writer } from "../../wire/codec/writer.ts";
import {
  beginNested,
  bigSize,
  nestedSize,
  numberSize,
  writeBig,
  writeNumber,
} from "./key-values.ts";

/** Encodes `ResponseHeader`. The cluster and member IDs never change, so they are encoded once. */
export class Headers {
  /** The cluster ID in etcd's numeric form. */
  readonly clusterId: bigint;
  readonly #encodedIds: Uint8Array;
  /**
   * The last header encoded, cached because reads and watches request the same header repeatedly.
   */
  #newest: { revision: number; term: number; bytes: Uint8Array } | undefined;

  constructor({ clusterId, nodeId }: Pick<NodeIdentity, "clusterId" | "nodeId">) {
    this.clusterId = clusterNumber(clusterId);
    const writer = new Writer(new Uint8Array(2 + bigSize(this.clusterId) + varintSize(nodeId)));
    writer.byte(0x08);
    writeBig(writer, this.clusterId);
    writeNumber(writer, 0x10, nodeId);
    this.#encodedIds = writer.finish();
  }

  /** The returned bytes are shared and must not be modified. */
  encode(revision: number, term: number): Uint8Array {
    const newest = this.#newest;
    if (newest?.revision === revision && newest.term === term) return newest.bytes;
    const writer = new Writer(new Uint8Array(this.#size(revision, term)));
    this.#write(writer, revision, term);
    this.#newest = { revision, term, bytes: writer.finish() };
    return this.#newest.bytes;
  }

  /** Encodes a response with only a header, such as a put's. */
  alone(revision: number, term: number, slab: Slab): Uint8Array {
    const size = this.#size(revision, term);
    const writer = new Writer(slab.take(nestedSize(size)));
    beginNested(writer, 0x0a, size);
    this.#write(writer, revision, term);
    return writer.finish();
  }

  #size(revision: number, term: number): number {
    return this.#encodedIds.length + numberSize(revision) + numberSize(term);
  }

  #write(writer: Writer, revision: number, term: number): void {
    writer.raw(this.#encodedIds);
    writeNumber(writer, 0x18, revision);
    writeNumber(writer, 0x20, term);
  }
}

/** Returns the first 64 bits of the 128-bit hexadecimal cluster ID. */
export function clusterNumber(id: string): bigint {
  const [digits] = /^[0-9a-f]{16}/.exec(id) ?? [];
  // A custom storage may supply an ID that is not hexadecimal. Any stable number will do.
  if (digits === undefined) return BigInt(`0x${Buffer.from(id.padEnd(8)).toString("hex", 0, 8)}`);
  return BigInt(`0x${digits}`) || 1n;
}
