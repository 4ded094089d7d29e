import { crc32 } from "node:zlib";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type { SnapshotStore, SnapshotWriter } from "../../../raft/ports/snapshot-store.ts";
import { type MessageInitShape, storage } from "../../../wire/proto/index.ts";
import { type ChunkFrame, type ChunkMetadata, chunkCount, chunkSize } from "./snapshot-codec.ts";
import { FINAL_ACK } from "./snapshot-sender.ts";

export type Ack = MessageInitShape<typeof storage.SnapshotAckSchema>;

const ChunkStatus = storage.SnapshotAck_ChunkStatus;
/** Maximum checksum mismatches before the connection is considered unreliable. */
const mismatchesMax = 8;

/** Builds an ack that requests the chunks starting at `sequence`. */
export function requestAck(sequence: number): Ack {
  return { seq: sequence, status: ChunkStatus.REQUESTED, nextRequested: sequence };
}

export const FINAL: Ack = { seq: FINAL_ACK, status: ChunkStatus.ACCEPTED };

/** Receives a snapshot into a store, taking chunks and producing acks. */
export class SnapshotReceiver {
  readonly label: SnapshotLabel;
  readonly #metadata: ChunkMetadata;
  readonly #writer: SnapshotWriter;
  #wanted: number;
  /** How many bytes of the next expected chunk the store already has. */
  #skip: number;
  #mismatches = 0;

  /** Starts receiving, resuming from any partial copy of this snapshot in the store. */
  static async begin(store: SnapshotStore, metadata: ChunkMetadata): Promise<SnapshotReceiver> {
    return new SnapshotReceiver(await store.receive(metadata.label), metadata);
  }

  private constructor(writer: SnapshotWriter, metadata: ChunkMetadata) {
    this.label = metadata.label;
    this.#metadata = metadata;
    this.#writer = writer;
    this.#wanted = Math.floor(writer.bytes / metadata.chunkBytes);
    this.#skip = writer.bytes - this.#wanted * metadata.chunkBytes;
  }

  get bytes(): number {
    return this.#writer.bytes;
  }

  get isComplete(): boolean {
    return this.bytes >= this.label.bytes;
  }

  /** The number of the next expected chunk. */
  get wanted(): number {
    return this.#wanted;
  }

  /**
   * Stores a chunk and returns its ack. An unexpected chunk is stale, so it is ignored without an
   * ack.
   *
   * @throws RangeError if the chunk has the wrong size, or after too many checksum mismatches
   */
  async take({ chunk, totalChunks }: ChunkFrame): Promise<Ack | undefined> {
    const { sequence, crc32: checksum, data } = chunk;
    if (sequence !== this.#wanted) return undefined;
    const { label, chunkBytes } = this.#metadata;
    const size = chunkSize(this.#metadata, sequence);
    if (data.length !== size || totalChunks !== chunkCount(label.bytes, chunkBytes)) {
      throw new RangeError(
        `chunk ${sequence} of ${totalChunks} has ${data.length} bytes, expected ${size}`,
      );
    }
    if (crc32(data) !== checksum) {
      this.#mismatches++;
      if (this.#mismatches > mismatchesMax) {
        throw new RangeError(`${this.#mismatches} snapshot chunks failed their checksum`);
      }
      return { seq: sequence, status: ChunkStatus.CHECKSUM_MISMATCH, nextRequested: sequence };
    }
    await this.#writer.write(this.#skip === 0 ? data : data.subarray(this.#skip));
    this.#skip = 0;
    this.#wanted++;
    return { seq: sequence, status: ChunkStatus.ACCEPTED, nextRequested: this.#wanted };
  }

  /** Makes the snapshot durable. Rejects with `DATA_CORRUPTION` if it does not match its label. */
  async commit(): Promise<SnapshotLabel> {
    try {
      return await this.#writer.commit();
    } catch (error) {
      await this.#writer.abort();
      throw error;
    }
  }

  /** Keeps the received bytes for the next attempt. */
  suspend(): Promise<void> {
    return this.#writer.suspend();
  }
}
