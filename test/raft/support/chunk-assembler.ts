import type { LogId } from "../../../src/base/ids.ts";
import type { InstallSnapshot, SnapshotLabel } from "../../../src/raft/message.ts";

/** Builds a snapshot message whose chunks are one byte each. */
export function snapshotMessage(fields: {
  readonly term: InstallSnapshot["term"];
  readonly leaderId: InstallSnapshot["leaderId"];
  readonly label: SnapshotLabel;
  readonly totalChunks: number;
  readonly from: number;
  readonly count: number;
}): InstallSnapshot {
  const { term, leaderId, label, totalChunks, from } = fields;
  const count = Math.min(fields.count, totalChunks - from);
  const chunks = Array.from({ length: count }, (_, offset) => {
    const sequence = from + offset;
    return { sequence, crc32: sequence, data: Uint8Array.of(sequence) };
  });
  const chunkBytes = Math.ceil(label.bytes / totalChunks);
  return { kind: "installSnapshot", term, leaderId, label, totalChunks, chunkBytes, chunks };
}

export function snapshotLabel(lastIncluded: LogId, madeBy: number): SnapshotLabel {
  return { lastIncluded, checksum: new Uint8Array(32).fill(madeBy), bytes: 60 };
}

/**
 * A minimal snapshot receiver. It accepts chunks in order, and starts over if the label, checksum
 * or chunking changes.
 */
export class ChunkAssembler {
  #file: InstallSnapshot | undefined;
  #next = 0;

  get label(): LogId | undefined {
    return this.#file?.label.lastIncluded;
  }

  get nextChunk(): number {
    return this.#next;
  }

  /** Whether all chunks have been received. */
  get complete(): boolean {
    return this.#file !== undefined && this.#next === this.#file.totalChunks;
  }

  /** Accepts the chunks that come next in order. Returns true if they complete the file. */
  take(message: InstallSnapshot): boolean {
    if (this.#file === undefined || !sameFile(this.#file, message)) {
      this.#file = message;
      this.#next = 0;
    }
    const before = this.#next;
    for (const { sequence, crc32, data } of message.chunks) {
      if (sequence === this.#next && data[0] === crc32) this.#next++;
    }
    return this.#next > before && this.complete;
  }

  forget(): void {
    this.#file = undefined;
    this.#next = 0;
  }
}

function sameFile(a: InstallSnapshot, b: InstallSnapshot): boolean {
  const { lastIncluded, checksum } = a.label;
  return (
    lastIncluded.index === b.label.lastIncluded.index &&
    lastIncluded.term === b.label.lastIncluded.term &&
    checksum.every((byte, at) => byte === b.label.checksum[at]) &&
    a.chunkBytes === b.chunkBytes
  );
}
