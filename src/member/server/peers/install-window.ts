import type { NodeId } from "../../../base/ids.ts";
import type { InstallSnapshot, SnapshotChunk } from "../../../raft/message.ts";
import { type ChunkFrame, type ChunkMetadata, chunkCount, chunkSize } from "./snapshot-codec.ts";

interface Head extends ChunkMetadata {
  readonly term: ChunkFrame["term"];
  readonly totalChunks: number;
}

/**
 * Batches the chunks of one InstallSnapshot call into messages for the node. A call from a leader
 * running this implementation fits in one message. A whole snapshot sent in one call is split, to
 * bound memory use.
 */
export class InstallWindow {
  readonly #from: NodeId;
  readonly #bytesMax: number;
  #head: Head | undefined;
  #chunks: SnapshotChunk[] = [];
  #bytes = 0;
  #nextSequence: number | undefined;
  /** Set when the call carries no data and only asks which chunk to resume from. */
  #isProbe = false;

  constructor(from: NodeId, bytesMax: number) {
    this.#from = from;
    this.#bytesMax = bytesMax;
  }

  /** The next expected chunk number; `undefined` before the first chunk with data. */
  get nextSequence(): number | undefined {
    return this.#nextSequence;
  }

  /** Whether the next chunk would not fit. If so, call `take()` before adding more. */
  get isFull(): boolean {
    const next = this.#head?.chunkBytes ?? 0;
    return this.#chunks.length > 0 && this.#bytes + next > this.#bytesMax;
  }

  /** @throws RangeError if the chunk violates the protocol */
  add(frame: ChunkFrame): void {
    const head = this.#head ?? this.#begin(frame);
    const { sequence, data } = frame.chunk;
    if (frame.leaderId !== this.#from) {
      throw new RangeError(
        `node ${this.#from} sent a chunk that names node ${frame.leaderId} as leader`,
      );
    }
    if (frame.term !== head.term || frame.totalChunks !== head.totalChunks) {
      throw new RangeError(`chunk ${sequence} differs from the first chunk in term or chunk count`);
    }
    if (this.#isProbe) throw new RangeError("received another chunk after an empty chunk");
    if (data.length === 0 && this.#nextSequence === undefined) {
      this.#isProbe = true;
      return;
    }
    if (this.#nextSequence !== undefined && sequence !== this.#nextSequence) {
      throw new RangeError(
        `chunk ${sequence} is out of order after chunk ${this.#nextSequence - 1}`,
      );
    }
    const size = chunkSize(head, sequence);
    if (sequence >= head.totalChunks || data.length !== size) {
      throw new RangeError(
        `chunk ${sequence} of ${head.totalChunks} has ${data.length} bytes, expected ${size}`,
      );
    }
    this.#chunks.push(frame.chunk);
    this.#bytes += data.length;
    this.#nextSequence = sequence + 1;
  }

  /** Returns the chunks added since the last call as one message, if there are any. */
  take(): InstallSnapshot | undefined {
    const head = this.#head;
    if (head === undefined || (this.#chunks.length === 0 && !this.#isProbe)) return undefined;
    const chunks = this.#chunks;
    this.#chunks = [];
    this.#bytes = 0;
    this.#isProbe = false;
    return { kind: "installSnapshot", leaderId: this.#from, ...head, chunks };
  }

  #begin({ term, totalChunks, metadata }: ChunkFrame): Head {
    if (metadata === undefined) throw new RangeError("the first chunk has no metadata");
    const { label, chunkBytes } = metadata;
    if (chunkCount(label.bytes, chunkBytes) !== totalChunks) {
      throw new RangeError(
        `${label.bytes} bytes in ${chunkBytes}-byte chunks do not make ${totalChunks} chunks`,
      );
    }
    this.#head = { term, totalChunks, label, chunkBytes };
    return this.#head;
  }
}
