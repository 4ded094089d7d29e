import { crc32 } from "node:zlib";
import { EngineError } from "../../../base/errors.ts";
import type { NodeId, Term } from "../../../base/ids.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import { TokenBucket } from "../../../base/timing/token-bucket.ts";
import type { SnapshotFile } from "../../../raft/ports/snapshot-store.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { storage } from "../../../wire/proto/index.ts";
import {
  type ChunkMetadata,
  type ChunkSender,
  chunkCount,
  chunkSize,
  encodeChunk,
} from "./snapshot-codec.ts";

export interface SendingOptions {
  readonly chunkBytes: number;
  /** Maximum unacknowledged chunks. */
  readonly windowChunks: number;
  /** Rate limit. `Infinity` disables it. */
  readonly bytesPerSecondMax: number;
}

/** The value of `SnapshotAck.seq` that acknowledges the whole snapshot. */
export const FINAL_ACK = 0xffff_ffff;

const ChunkStatus = storage.SnapshotAck_ChunkStatus;

/**
 * Sends one snapshot's chunks, paced by the receiver's acks. The first ack triggers a single chunk,
 * whose metadata lets the receiver check for a partial copy. The full window opens once the
 * receiver has said where to resume.
 */
export class SnapshotSender {
  /** Rejects if reading the file or sending a chunk fails. Never resolves. */
  readonly failed: Promise<never>;
  readonly #file: SnapshotFile;
  readonly #sender: ChunkSender;
  readonly #options: SendingOptions;
  readonly #write: (bytes: Uint8Array) => Promise<void>;
  readonly #bucket: TokenBucket;
  #fail!: (reason: unknown) => void;
  #metadata: ChunkMetadata | undefined;
  #next = 0;
  #acknowledged = 0;
  #acks = 0;
  #stopped = false;
  #pumping: Promise<void> | undefined;

  constructor(
    file: SnapshotFile,
    leader: { readonly term: Term; readonly leaderId: NodeId },
    options: SendingOptions,
    write: (bytes: Uint8Array) => Promise<void>,
  ) {
    this.#file = file;
    this.#metadata = { label: file.label, chunkBytes: options.chunkBytes };
    const totalChunks = chunkCount(file.label.bytes, options.chunkBytes);
    this.#sender = { ...leader, totalChunks };
    this.#options = options;
    this.#write = write;
    const perSecond = options.bytesPerSecondMax;
    // Bursts of at most 100 ms leave bandwidth for heartbeats and entries.
    this.#bucket = new TokenBucket({ perSecond, capacity: perSecond / 10 }, nodeClock.nowMs());
    this.failed = new Promise((_, reject) => {
      this.#fail = reject;
    });
    // Avoid an unhandled rejection. Callers that await the promise still see the error.
    this.failed.catch(() => undefined);
  }

  /**
   * Handles an ack. Returns `"over"` when the receiver is done.
   *
   * @throws RangeError if the ack is invalid
   */
  acknowledged({ seq, status, nextRequested }: storage.SnapshotAck): "goesOn" | "over" {
    this.#acks++;
    switch (status) {
      case ChunkStatus.ACCEPTED:
        if (seq === FINAL_ACK) return "over";
        if (seq >= this.#next)
          throw new RangeError(`received an ack for chunk ${seq}, which was never sent`);
        this.#acknowledged = Math.max(this.#acknowledged, seq + 1);
        break;
      case ChunkStatus.CHECKSUM_MISMATCH:
        this.#seek(seq);
        break;
      case ChunkStatus.OUT_OF_ORDER:
      case ChunkStatus.REQUESTED:
        this.#seek(nextRequested);
        break;
      case ChunkStatus.FAILED:
        return "over";
      default:
        throw new RangeError(`unknown snapshot ack status ${status}`);
    }
    // Without work, `#pump` would end synchronously and leave `#pumping` set forever.
    if (this.#canSend) this.#pumping ??= this.#pump();
    return "goesOn";
  }

  /** Stops sending, and resolves once pending reads and writes have finished. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#pumping;
  }

  #seek(sequence: number): void {
    const { totalChunks } = this.#sender;
    if (sequence > totalChunks) {
      throw new RangeError(
        `requested chunk ${sequence} is out of range; the snapshot has ${totalChunks} chunks`,
      );
    }
    this.#next = sequence;
    this.#acknowledged = sequence;
  }

  async #pump(): Promise<void> {
    try {
      while (this.#canSend) await this.#sendNext();
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#pumping = undefined;
    }
  }

  get #canSend(): boolean {
    const window = this.#acks > 1 ? this.#options.windowChunks : 1;
    return (
      !this.#stopped &&
      this.#next < this.#sender.totalChunks &&
      this.#next < this.#acknowledged + window
    );
  }

  async #sendNext(): Promise<void> {
    // Claim the sequence number before any await, as the receiver may seek in the meantime.
    const sequence = this.#next++;
    const { chunkBytes } = this.#options;
    const { label } = this.#file;
    const data = await this.#file.read(sequence * chunkBytes, chunkBytes);
    if (data.length !== chunkSize({ label, chunkBytes }, sequence)) {
      throw new EngineError("DATA_CORRUPTION", `the snapshot is shorter than ${label.bytes} bytes`);
    }
    // Wait only for the token-bucket debt of earlier chunks, not for this chunk's own tokens.
    const delayMs = this.#bucket.take(0, nodeClock.nowMs());
    this.#bucket.take(data.length, nodeClock.nowMs());
    if (delayMs > 0) await sleep(nodeClock, delayMs, { ref: false });
    if (this.#stopped) return;
    const metadata = this.#metadata;
    this.#metadata = undefined;
    await this.#write(encodeChunk(this.#sender, { sequence, crc32: crc32(data), data }, metadata));
  }
}
