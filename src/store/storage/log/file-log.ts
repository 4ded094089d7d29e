import type { LogId, LogIndex } from "../../../base/ids.ts";
import type { HardState } from "../../../raft/effects.ts";
import type { Entry } from "../../../raft/entry.ts";
import type {
  EntryLocation,
  LogStore,
  LogStoreListener,
  LogWrite,
  RecoveredLog,
} from "../../../raft/ports/log-store.ts";
import { SEGMENT_OVERHEAD_BYTES } from "../format/log-format.ts";
import type { BatchAppender } from "./batch-appender.ts";
import { BatchQueue } from "./batch-queue.ts";
import type { LogContext } from "./log-context.ts";
import type { LogMap } from "./log-map.ts";
import { LogReader } from "./log-reader.ts";
import { LogRoom } from "./log-room.ts";
import { LogWriter } from "./log-writer.ts";
import { PendingWrites } from "./pending-writes.ts";
import { type CoveringSnapshot, reconcileSnapshot } from "./reconcile-snapshot.ts";
import { type RecoveryReports, recoverLog } from "./recover-log.ts";
import { rewriteNewest } from "./rewrite-newest.ts";
import type { Segment } from "./segment.ts";
import { SegmentPool } from "./segment-pool.ts";
import { SEGMENT_BYTES_MAX } from "./segment-sizes.ts";
import { TermRuns } from "./term-runs.ts";

/**
 * A node's durable log (see `log-format.ts` for the format). Open it with `openFileLog`. It holds
 * one file descriptor per retained segment.
 */
export class FileLog implements LogStore {
  readonly recovered: RecoveredLog;
  /** @internal */
  readonly copiesEntries = true;
  readonly #map: LogMap;
  /** Terms of the log including queued writes, which may be ahead of the durable log. */
  readonly #encodedTerms: TermRuns;
  readonly #writer: LogWriter;
  readonly #reader: LogReader;
  readonly #pool: SegmentPool;
  readonly #room: LogRoom;
  readonly #removed: Segment[] = [];
  #closing: Promise<void> | undefined;

  constructor(context: LogContext, parts: OpenedLog) {
    const { map, pool, hardState, commitIndex } = parts;
    const { base, last, terms } = map;
    this.recovered = { hardState, base, last, commitIndex, termRuns: terms.toArray() };
    this.#map = map;
    this.#encodedTerms = new TermRuns(base, terms.toArray());
    const pending = new PendingWrites(last.index);
    const queue = new BatchQueue({
      pending,
      terms: this.#encodedTerms,
      commitIndex,
      batchBytesMax: context.batchBytesMax,
      batchBytesLimit: SEGMENT_BYTES_MAX - SEGMENT_OVERHEAD_BYTES,
      roomAfter: (batchBytes) => {
        pool.noteBatch(batchBytes);
        return this.#room.after(batchBytes);
      },
    });
    this.#pool = pool;
    this.#room = new LogRoom(context, map, pool);
    this.#writer = new LogWriter({ context, queue, appender: parts.appender, pool });
    this.#reader = new LogReader(context, map, pending);
  }

  /**
   * Total size of the log's segments, including the prepared next one. Spare segment files count as
   * free space.
   */
  get bytes(): number {
    const bytes = this.#pool.held?.bytes ?? 0;
    return this.#map.segments.reduce((sum, segment) => sum + segment.bytes, bytes);
  }

  get preallocatedBytes(): number {
    return this.#pool.filledBytes;
  }

  bytesAfter(index: LogIndex): number {
    return this.#map.bytesAfter(index);
  }

  hasRoomFor(bytes: number): boolean {
    return this.#room.fits(bytes);
  }

  start(listener: LogStoreListener): void {
    this.#writer.start(listener);
    this.#pool.start({
      room: (available) => listener.room?.(available),
      failed: (error) => this.#writer.fail(error),
    });
    this.#pool.prepare(this.#map.current.ordinal + 1);
  }

  write(write: LogWrite): void {
    this.#writer.write(write);
  }

  /** Stops the log because of an external error, as if a write had failed. */
  fail(error: Error): void {
    this.#writer.fail(error);
  }

  committed(index: LogIndex): void {
    this.#writer.committed(index);
  }

  read(from: LogIndex, to: LogIndex, bytesMax: number): Promise<readonly Entry[]> {
    return this.#reader.read(from, to, bytesMax);
  }

  locationOf(index: LogIndex): EntryLocation | undefined {
    return this.#map.locationOf(index);
  }

  purgePoint(upTo: LogIndex, tailBytes: number): LogId | undefined {
    return this.#map.purgePoint(upTo, tailBytes);
  }

  /**
   * Frees whole segments, oldest first. Each removal is made durable before the next, so that a
   * crash cannot leave a gap. The current segment is always kept.
   */
  async purge(upTo: LogId, spareBytes = 0): Promise<void> {
    const removed = this.#map.purge(upTo.index);
    if (removed.length > 0) this.#encodedTerms.dropUpTo(this.#map.base);
    this.#removed.push(...removed);
    await this.#reader.exclusively(async () => {
      for (let segment = this.#removed[0]; segment !== undefined; segment = this.#removed[0]) {
        await this.#pool.recycle(segment, spareBytes);
        this.#removed.shift();
      }
    });
  }

  /**
   * Deletes the spares, and continues in segments of the smallest size, so that a purge can remove
   * a large current one. A crash leaves what a crash during any switch of segments leaves.
   * @internal
   */
  async shrink(): Promise<void> {
    if (this.#closing !== undefined) return;
    await this.#reader.exclusively(() => this.#pool.removeSpares());
    await this.#pool.shrink(async () => {
      if (this.#room.mayLeaveSegment) await this.#writer.roll();
    });
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#pool.drain();
    await this.#writer.close();
    await this.#pool.close();
    await this.#reader.exclusively(async () => {
      for (const segment of this.#map.segments) await segment.file.close();
    });
  }
}

/** A recovered log whose tail is durable. */
interface OpenedLog {
  readonly map: LogMap;
  readonly appender: BatchAppender;
  readonly pool: SegmentPool;
  readonly hardState: HardState | undefined;
  readonly commitIndex: LogIndex;
}

/**
 * Opens the log that `createLog` created in `context.directory` and reconciles it with `snapshot`.
 * The log's tail is durable when the promise resolves. Rejects with `DATA_CORRUPTION`,
 * `VERSION_MISMATCH` or `STORAGE_IO_ERROR`.
 */
export async function openFileLog(
  context: LogContext,
  reports: RecoveryReports,
  snapshot: CoveringSnapshot | undefined,
): Promise<FileLog> {
  const state = await recoverLog(context, reports, snapshot?.lastIncluded.index);
  const pool = new SegmentPool(context, state.spares, () => state.replay.map?.usedBytes ?? 0);
  if (state.held !== undefined) pool.adopt(state.held);
  try {
    const { map, appender } = await rewriteNewest(context, state);
    const { directory } = context;
    const parts = { directory, map, appender, pool, hardState: state.replay.hardState };
    const hardState = await reconcileSnapshot(parts, snapshot);
    // Purged entries and entries in a snapshot are always committed.
    const covered = Math.max(map.base.index, snapshot?.lastIncluded.index ?? 0);
    const known = Math.min(state.replay.commitIndex, map.last.index);
    const commitIndex = Math.max(covered, known) as LogIndex;
    return new FileLog(context, { map, appender, pool, hardState, commitIndex });
  } catch (error) {
    await pool.close();
    for (const segment of state.replay.map?.segments ?? []) await segment.file.close();
    throw error;
  }
}
