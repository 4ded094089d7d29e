import { crc32 } from "node:zlib";
import type { LogId, NodeId, Term } from "../../../../base/ids.ts";
import type { Clock, Timer } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { Random } from "../../../../base/ports/random.ts";
import type { TokenBucket } from "../../../../base/timing/token-bucket.ts";
import type {
  InstallSnapshotResponse,
  SnapshotChunk,
  SnapshotLabel,
} from "../../../../raft/message.ts";
import type { SnapshotFile, SnapshotStore } from "../../../../raft/ports/snapshot-store.ts";
import type { Transport } from "../../../../raft/ports/transport.ts";
import type { Counters } from "../metrics/metrics.ts";
import type { DriverOptions } from "../options.ts";

export interface OutgoingSnapshotSetup {
  readonly self: NodeId;
  readonly snapshots: Pick<SnapshotStore, "open">;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly random: Random;
  readonly options: DriverOptions;
  readonly logger: Logger;
  readonly counters: Counters;
  /** Bandwidth limit shared by all outgoing transfers. */
  readonly bucket: TokenBucket;
  /** How long to wait for a response before the first retry. */
  readonly answerTimeoutMs: number;
}

/** The outcome of a transfer. */
export type Sent =
  | { readonly kind: "installed"; readonly lastIncluded: LogId }
  | { readonly kind: "failed"; readonly reason: string }
  /** The peer is not responding, and another peer is waiting for the transfer slot. */
  | { readonly kind: "silent" };

export interface OutgoingSnapshotEvents {
  /** Whether another peer is waiting for a transfer slot. */
  othersWait(): boolean;
  ended(sent: Sent): void;
}

/**
 * Sends one snapshot to one peer, with one message in flight at a time. A message is either a
 * window of chunks or a probe that asks which chunk the peer needs next. Probes are sent at the
 * start and after each timeout. The peer's response alone determines where to continue, so the
 * transfer survives loss, duplication and a restart on either side.
 */
export class OutgoingSnapshot {
  readonly peer: NodeId;
  readonly term: Term;
  readonly label: SnapshotLabel;
  readonly #setup: OutgoingSnapshotSetup;
  readonly #events: OutgoingSnapshotEvents;
  readonly #totalChunks: number;
  #file: SnapshotFile | undefined;
  #reading: Promise<Uint8Array> | undefined;
  #timer: Timer | undefined;
  #ended = false;
  /** True while a window is being read or is waiting for bandwidth. */
  #preparing = false;
  /** First chunk of the window in flight, or `undefined` if a probe is in flight. */
  #sentFrom: number | undefined;
  #timeouts = 0;
  #highestRequested = 0;
  #restarts = 0;
  #reportedMs: number;

  constructor(
    setup: OutgoingSnapshotSetup,
    target: { readonly peer: NodeId; readonly term: Term; readonly label: SnapshotLabel },
    events: OutgoingSnapshotEvents,
  ) {
    this.#setup = setup;
    this.#events = events;
    this.peer = target.peer;
    this.term = target.term;
    this.label = target.label;
    this.#totalChunks = Math.ceil(target.label.bytes / setup.options.snapshotChunkBytes);
    this.#reportedMs = setup.clock.nowMs();
  }

  /** Opens the file and asks the peer where to start. */
  async start(): Promise<void> {
    const { snapshots, logger } = this.#setup;
    const { lastIncluded, bytes } = this.label;
    try {
      const file = await snapshots.open(lastIncluded);
      if (this.#ended) return await file.close();
      this.#file = file;
    } catch (error) {
      this.#fail(error);
      return;
    }
    logger.info(
      `sending the snapshot up to entry ${lastIncluded.index}, ${bytes} bytes, to node ${this.peer}`,
    );
    this.#probe();
  }

  answer(message: InstallSnapshotResponse): void {
    const { index, term } = this.label.lastIncluded;
    if (this.#ended || message.lastIncluded.index !== index) return;
    if (message.lastIncluded.term !== term) return;
    if (message.installed) {
      this.#end({ kind: "installed", lastIncluded: this.label.lastIncluded });
      return;
    }
    if (this.#preparing || this.#file === undefined) return;
    const { nextChunk } = message;
    if (!Number.isInteger(nextChunk) || nextChunk < 0 || nextChunk > this.#totalChunks) return;
    // Ignore a duplicate response; acting on it would send every later window twice. If the peer
    // really needs the same chunks again, the probe after the timeout will find out.
    if (this.#sentFrom !== undefined && nextChunk <= this.#sentFrom) return;
    this.#timeouts = 0;
    this.#noteProgress(nextChunk);
    if (this.#ended) return;
    if (nextChunk < this.#totalChunks) void this.#sendWindow(nextChunk);
    else this.#awaitInstall();
  }

  /** Stops the transfer without calling `ended`. Resolves when the file is closed. */
  async stop(): Promise<void> {
    this.#ended = true;
    this.#timer?.cancel();
    const file = this.#file;
    this.#file = undefined;
    await this.#reading?.catch(() => undefined);
    await file?.close();
  }

  #probe(): void {
    this.#setup.counters.snapshotQuestions += 1;
    this.#sentFrom = undefined;
    this.#send([]);
  }

  /** Polls the peer while it builds its state from the complete file. */
  #awaitInstall(): void {
    this.#sentFrom = this.#totalChunks;
    this.#arm();
  }

  async #sendWindow(from: number): Promise<void> {
    const { options, clock, bucket } = this.#setup;
    this.#preparing = true;
    this.#timer?.cancel();
    const { snapshotChunkBytes: chunkBytes } = options;
    const position = from * chunkBytes;
    const length = Math.min(this.#windowChunks * chunkBytes, this.label.bytes - position);
    try {
      await this.#sleep(bucket.take(length, clock.nowMs()));
      if (this.#ended || this.#file === undefined) return;
      this.#reading = this.#file.read(position, length);
      const data = await this.#reading;
      if (this.#ended) return;
      this.#preparing = false;
      this.#sentFrom = from;
      this.#send(this.#chunksOf(data, from));
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Shrinks the window under a low bandwidth limit, so one burst cannot use up the budget. */
  get #windowChunks(): number {
    const { options, bucket } = this.#setup;
    const fitting = Math.floor(bucket.capacity / options.snapshotChunkBytes);
    return Math.max(1, Math.min(options.snapshotWindowChunks, fitting));
  }

  #chunksOf(data: Uint8Array, from: number): SnapshotChunk[] {
    const { options, counters } = this.#setup;
    const chunks: SnapshotChunk[] = [];
    for (let at = 0; at < data.length; at += options.snapshotChunkBytes) {
      const part = data.subarray(at, at + options.snapshotChunkBytes);
      chunks.push({ sequence: from + chunks.length, crc32: crc32(part), data: part });
    }
    counters.snapshotChunksSent += chunks.length;
    counters.snapshotBytesSent += data.length;
    return chunks;
  }

  #send(chunks: readonly SnapshotChunk[]): void {
    const { transport, options, counters, self } = this.#setup;
    counters.messagesSent += 1;
    transport.send({
      to: this.peer,
      message: {
        kind: "installSnapshot",
        term: this.term,
        leaderId: self,
        label: this.label,
        totalChunks: this.#totalChunks,
        chunkBytes: options.snapshotChunkBytes,
        chunks,
      },
    });
    this.#arm();
  }

  /** Schedules a probe in case no response arrives, with exponential backoff. */
  #arm(): void {
    const { clock, random, answerTimeoutMs } = this.#setup;
    this.#timer?.cancel();
    const patience = 2 ** Math.min(this.#timeouts, doublingsMax);
    const delayMs = answerTimeoutMs * patience * (1 + random.next());
    this.#timer = clock.setTimer(delayMs, () => {
      this.#timeouts += 1;
      // An unreachable follower gives up its transfer slot when others are waiting.
      const yields = this.#timeouts >= timeoutsBeforeYielding && this.#events.othersWait();
      if (yields) this.#end({ kind: "silent" });
      else this.#probe();
    });
  }

  #sleep(delayMs: number): Promise<void> {
    if (delayMs === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#timer = this.#setup.clock.setTimer(delayMs, resolve);
    });
  }

  /**
   * Tracks progress. If a peer starts over after receiving every chunk, it found the file corrupt.
   */
  #noteProgress(nextChunk: number): void {
    if (nextChunk === 0 && this.#highestRequested === this.#totalChunks) {
      this.#restarts += 1;
      this.#highestRequested = 0;
      if (this.#restarts === restartsMax) {
        this.#end({
          kind: "failed",
          reason: `the peer found the file corrupt ${restartsMax} times`,
        });
        return;
      }
    }
    this.#highestRequested = Math.max(this.#highestRequested, nextChunk);
    const { clock, logger } = this.#setup;
    const nowMs = clock.nowMs();
    if (nowMs - this.#reportedMs < reportEveryMs) return;
    this.#reportedMs = nowMs;
    const percent = Math.floor((100 * nextChunk) / this.#totalChunks);
    const what = `snapshot up to entry ${this.label.lastIncluded.index}`;
    logger.info(`${what}: node ${this.peer} has received ${percent}% of ${this.label.bytes} bytes`);
  }

  #fail(error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error);
    this.#end({ kind: "failed", reason });
  }

  #end(sent: Sent): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#timer?.cancel();
    this.#events.ended(sent);
  }
}

/** The response timeout doubles at most this many times. */
const doublingsMax = 4;
/** Consecutive timeouts after which a peer gives up its slot to waiting peers. */
const timeoutsBeforeYielding = 1;
const restartsMax = 3;
const reportEveryMs = 10_000;
