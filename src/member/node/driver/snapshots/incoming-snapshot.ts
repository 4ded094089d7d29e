import { crc32 } from "node:zlib";
import { isResourceShortage } from "../../../../base/errno.ts";
import { EngineError, isEngineError } from "../../../../base/errors.ts";
import type { NodeId, Term } from "../../../../base/ids.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import type { InstallSnapshot, SnapshotLabel } from "../../../../raft/message.ts";
import type { SnapshotStore, SnapshotWriter } from "../../../../raft/ports/snapshot-store.ts";
import type { StateRestoration } from "../../../../raft/ports/state-machine.ts";
import type { Spiller } from "../checkpoints/flush-pages.ts";
import type { Counters } from "../metrics/metrics.ts";
import { chunkCount } from "./chunk-window.ts";
import { type ReceiveProgressSetup, receiveProgress } from "./receive-progress.ts";
import { loadSnapshot } from "./state-loader.ts";
import { checkSpaceToReceive, type TransferDisk } from "./transfer-space.ts";

export interface IncomingSnapshotSetup extends ReceiveProgressSetup, TransferDisk {
  readonly snapshots: SnapshotStore;
  readonly counters: Counters;
  /** Starts building a replacement state. */
  readonly restore: () => StateRestoration;
  readonly spiller?: Spiller | undefined;
}

/** Callbacks from an incoming transfer to its owner. */
export interface IncomingSnapshotEvents {
  /** Reports the next chunk to request from the sender. */
  progress(to: NodeId, label: SnapshotLabel, nextChunk: number): void;
  /** The snapshot is durable, and its state has been built alongside the current one. */
  built(built: BuiltSnapshot): void;
  /** The transfer failed. It may be retried from the start. */
  failed(error: unknown): void;
  /** The snapshot is durable but cannot be loaded, which is fatal for the node. */
  broken(error: Error): void;
}

export interface BuiltSnapshot {
  readonly label: SnapshotLabel;
  readonly configuration: MembershipConfiguration;
  readonly restoration: StateRestoration;
}

const checkEveryBytes = 2 ** 20;

interface Offer {
  readonly from: NodeId;
  readonly message: InstallSnapshot;
}

/**
 * Receives one snapshot. Verifies and writes chunks in order until the file is complete, makes it
 * durable, and builds its state while the node keeps using the old one. At most one message is
 * queued while another is being written.
 */
export class IncomingSnapshot {
  readonly label: SnapshotLabel;
  /** The highest term in which a leader has sent this snapshot. */
  term: Term;
  readonly #setup: IncomingSnapshotSetup;
  readonly #events: IncomingSnapshotEvents;
  readonly #report: ReturnType<typeof receiveProgress>;
  #writer: SnapshotWriter | undefined;
  #restoration: StateRestoration | undefined;
  #waiting: Offer | undefined;
  #work: Promise<void> | undefined;
  #complete = false;
  #failed = false;
  #ended = false;

  constructor(
    setup: IncomingSnapshotSetup,
    start: { readonly label: SnapshotLabel; readonly term: Term },
    events: IncomingSnapshotEvents,
  ) {
    this.#setup = setup;
    this.#events = events;
    this.label = start.label;
    this.term = start.term;
    this.#report = receiveProgress(setup, start.label);
  }

  /** Whether all chunks have arrived, so the sender is no longer needed. */
  get complete(): boolean {
    return this.#complete;
  }

  /** Whether the label describes the same snapshot, regardless of sender and chunk size. */
  isOf({ lastIncluded, checksum, bytes }: SnapshotLabel): boolean {
    const { label } = this;
    if (lastIncluded.index !== label.lastIncluded.index) return false;
    if (lastIncluded.term !== label.lastIncluded.term || bytes !== label.bytes) return false;
    return Buffer.compare(checksum, label.checksum) === 0;
  }

  offer(from: NodeId, message: InstallSnapshot): void {
    if (this.#ended) return;
    this.term = message.term;
    if (this.#complete) {
      this.#events.progress(from, this.label, message.totalChunks);
      return;
    }
    // A probe must not displace queued chunks, or the sender would have to resend them.
    if (this.#waiting !== undefined && message.chunks.length === 0) return;
    this.#waiting = { from, message };
    if (this.#work === undefined) this.#start();
  }

  /** Ends the transfer. The received data is kept unless `discard` is true. */
  async end(discard: boolean): Promise<void> {
    this.#ended = true;
    await this.#work;
    // By now the state has been installed, or never will be.
    this.#restoration?.abandon?.();
    const writer = this.#writer;
    this.#writer = undefined;
    if (discard) await writer?.abort();
    else await writer?.suspend();
  }

  #start(): void {
    this.#work = this.#run().finally(() => {
      this.#work = undefined;
      if (this.#waiting !== undefined && !this.#ended && !this.#failed) this.#start();
    });
  }

  async #run(): Promise<void> {
    try {
      if (!this.#isStored) this.#writer ??= await this.#setup.snapshots.receive(this.label);
      for (let next = this.#take(); next !== undefined; next = this.#take())
        await this.#write(next);
    } catch (error) {
      this.#failed = true;
      if (this.#ended) return;
      await this.#discard();
      this.#events.failed(error);
    }
  }

  /** Whether this snapshot was received earlier but not installed. */
  get #isStored(): boolean {
    const { newest } = this.#setup.snapshots;
    return newest !== undefined && this.isOf(newest);
  }

  #take(): Offer | undefined {
    const waiting = this.#ended || this.#complete ? undefined : this.#waiting;
    this.#waiting = undefined;
    return waiting;
  }

  async #write({ from, message }: Offer): Promise<void> {
    const { counters } = this.#setup;
    const { chunkBytes } = message;
    const writer = this.#writer;
    const heldBytes = writer?.bytes ?? this.label.bytes;
    checkSpaceToReceive(this.#setup, this.label, heldBytes);
    this.#report("received", heldBytes);
    for (const { sequence, crc32: checksum, data } of writer === undefined ? [] : message.chunks) {
      const held = writer?.bytes ?? 0;
      const at = sequence * chunkBytes;
      if (at + data.length <= held) continue;
      if (at > held) break;
      if (crc32(data) !== checksum) {
        counters.snapshotChunksDamaged += 1;
        break;
      }
      await writer?.write(data.subarray(held - at));
      counters.snapshotChunksReceived += 1;
      if (this.#ended) break;
    }
    if (this.#ended) return;
    this.#complete = writer === undefined || writer.bytes === this.label.bytes;
    const nextChunk = Math.floor((writer?.bytes ?? this.label.bytes) / chunkBytes);
    const { label } = this;
    const total = chunkCount(label.bytes, chunkBytes);
    this.#events.progress(from, label, this.#complete ? total : nextChunk);
    if (this.#complete) await this.#finish(from);
  }

  async #finish(from: NodeId): Promise<void> {
    const { counters, logger } = this.#setup;
    try {
      await this.#writer?.commit();
      this.#writer = undefined;
    } catch (error) {
      if (!isEngineError(error, "DATA_CORRUPTION")) throw error;
      // Each chunk passed its CRC check, but the whole file does not match the announced checksum.
      counters.snapshotReceiptsDamaged += 1;
      logger.error(`the snapshot received from node ${from} is corrupt: ${error.message}`);
      await this.#discard();
      if (!this.#ended) this.#events.progress(from, this.label, 0);
      this.#complete = false;
      if (!this.#ended) this.#writer = await this.#setup.snapshots.receive(this.label);
      return;
    }
    if (!this.#ended) await this.#build();
  }

  async #build(): Promise<void> {
    const { snapshots, clock, restore, spiller } = this.#setup;
    const { label } = this;
    try {
      const file = await snapshots.open(label.lastIncluded);
      try {
        const restoration = restore();
        this.#restoration = restoration;
        const checkWanted = (): void => {
          if (this.#ended) throw new EngineError("CLOSED", "the snapshot is no longer needed");
        };
        let checkedBytes = 0;
        const onProgress = (bytes: number): void => {
          this.#report("loaded", bytes);
          if (bytes - checkedBytes < checkEveryBytes) return;
          checkedBytes = bytes;
          checkSpaceToReceive(this.#setup, label, label.bytes + bytes);
        };
        const loading = { file, restoration, spiller, clock, checkWanted, onProgress };
        const configuration = await loadSnapshot(loading);
        checkWanted();
        this.#events.built({ label, configuration, restoration });
      } finally {
        await file.close();
      }
    } catch (error) {
      if (this.#ended) return;
      // The snapshot is intact, so building can be tried again once the shortage is over.
      if (isEngineError(error, "DISK_FULL") || isResourceShortage(error)) throw error;
      this.#events.broken(error instanceof Error ? error : new Error(String(error)));
    }
  }

  async #discard(): Promise<void> {
    const writer = this.#writer;
    this.#writer = undefined;
    await writer?.abort();
  }
}
