import { EngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { countWork } from "../../../base/work.ts";
import { type Entry, entryBytes } from "../../../raft/entry.ts";
import { lenderOf } from "../../../wire/codec/lent-commands.ts";
import { plainEntry } from "../../../wire/codec/plain-entry.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { getUint32 } from "../format/little-endian.ts";
import { ENTRY_LENGTH_BYTES, getRunTerm, RUN_HEAD_BYTES } from "../format/records.ts";
import { SerialQueue } from "../serial-queue.ts";
import { dataCorruption } from "../storage-errors.ts";
import { readBatch } from "./batch-reader.ts";
import type { LogContext } from "./log-context.ts";
import type { LogMap, RunSlice } from "./log-map.ts";
import { LogReplay } from "./log-replay.ts";
import type { PendingWrites } from "./pending-writes.ts";
import { RunDecoder } from "./run-decoder.ts";
import type { Segment } from "./segment.ts";
import { readBuffer, SegmentReader } from "./segment-reader.ts";

/**
 * Reads durable entries from segments, verifying checksums, and pending entries from the queue.
 * Reads run one at a time, so they can share a buffer and a purge can wait for them. Commands are
 * copied, so retaining one does not pin the buffer.
 */
export class LogReader {
  readonly #context: LogContext;
  readonly #map: LogMap;
  readonly #pending: PendingWrites;
  readonly #slab = new Slab(slabBytes);
  /** Allocated on the first read, because most logs are never read after startup. */
  #buffer: Uint8Array | undefined;
  #segment: Segment | undefined;
  #reader: SegmentReader | undefined;
  /** The last verified batch in the buffer, cached because batches are often read in pieces. */
  #checked:
    | { readonly segment: Segment; readonly bytes: Uint8Array; readonly offset: number }
    | undefined;
  /**
   * Where the last read stopped in a run of entries, so that the next read does not have to scan
   * from the run's start.
   */
  readonly #mark = { segment: undefined as Segment | undefined, run: 0, index: 0, at: 0 };
  readonly #tasks = new SerialQueue();

  constructor(context: LogContext, map: LogMap, pending: PendingWrites) {
    this.#context = context;
    this.#map = map;
    this.#pending = pending;
  }

  /** Reads entries `[from, to)` as of the time of the call. See `LogStore.read`. */
  async read(from: LogIndex, to: LogIndex, bytesMax: number): Promise<readonly Entry[]> {
    this.#checkRange(from, to);
    const pendingFrom = this.#pending.firstIndex();
    const durableTo = Math.min(to, pendingFrom) as LogIndex;
    const unread = from < durableTo ? this.#map.unreadAt(from) : undefined;
    if (unread !== undefined) {
      await this.exclusively(() => this.#indexSegment(unread));
      return this.read(from, to, bytesMax);
    }
    // Capture the durable and pending parts synchronously, so that later writes and purges cannot
    // affect them.
    const slices = from < durableTo ? this.#map.slices(from, durableTo, bytesMax) : [];
    const restFrom = Math.max(from, durableTo) as LogIndex;
    const pending =
      restFrom < to ? this.#pending.entries(restFrom, to, bytesMax).map(withOwnMemory) : [];
    if (slices.length === 0) return pending;
    return this.exclusively(() => this.#readSlices(slices, pending, durableTo, bytesMax));
  }

  /**
   * Runs `task` after all earlier reads and with no read in progress. If the reader is idle, the
   * task starts synchronously, so its I/O overlaps with the caller's work.
   */
  exclusively<T>(task: () => Promise<T>): Promise<T> {
    return this.#tasks.take(task);
  }

  #checkRange(from: LogIndex, to: LogIndex): void {
    const base = this.#pending.resetTo ?? this.#map.base;
    const first = Math.min(base.index + 1, this.#pending.firstIndex());
    const end = this.#pending.last + 1;
    if (from >= first && from < to && to <= end) return;
    throw new EngineError(
      "INVALID_REQUEST",
      `requested log entries [${from}, ${to}), but only [${first}, ${end}) are retained`,
    );
  }

  async #readSlices(
    slices: readonly RunSlice[],
    pending: readonly Entry[],
    durableTo: LogIndex,
    bytesMax: number,
  ): Promise<readonly Entry[]> {
    // Yield, because a long series of cached reads would starve the event loop.
    if (!(await this.#preload(slices))) {
      await new Promise<void>((resolve) => this.#context.clock.defer(resolve));
    }
    const entries: Entry[] = [];
    let room = bytesMax;
    for (const slice of slices) {
      const batch = await this.#batch(slice);
      const before = entries.length;
      room = this.#take(slice, batch, entries, room);
      countWork("reading the log", entries.length - before);
      if (room < 0) return entries;
    }
    if (entries.at(-1)!.index + 1 < durableTo) return entries;
    for (const entry of pending) {
      room -= entryBytes(entry);
      if (room < 0) return entries;
      entries.push(entry);
    }
    return entries;
  }

  /**
   * Indexes and verifies a segment that startup left unread. If it is damaged, a snapshot also has
   * its data, so the next purge simply drops the segment.
   */
  async #indexSegment(segment: Segment): Promise<void> {
    const { unreadTo, bytes, path, nonce } = segment;
    if (unreadTo === undefined || !this.#map.segments.includes(segment)) return;
    const reader = new SegmentReader(path, segment.file, () => bytes, readBuffer(bytes));
    const replay = new LogReplay();
    try {
      const end = await replay.replay(segment, reader, () => undefined);
      const { map } = replay;
      const isPlain = end.kind === "roll" && map?.current.nonce === nonce && map.current.isPlain;
      if (!isPlain || map.last.index !== unreadTo.index || map.last.term !== unreadTo.term) {
        const what = `it cannot be read back up to entry ${unreadTo.index}`;
        throw dataCorruption(path, end.kind === "tail" ? end.offset : 0, what);
      }
      this.#map.fill(segment, map.current.runs);
    } catch (error) {
      segment.isDamaged = true;
      throw error;
    }
  }

  /**
   * Loads as many of the needed batches from the first slice's segment as fit in the buffer, in one
   * read. Returns `false` if they were already in memory.
   */
  async #preload(slices: readonly RunSlice[]): Promise<boolean> {
    const { segment, place } = slices[0]!;
    const last = slices.filter((slice) => slice.segment === segment).at(-1)!.place;
    const bytes = last.batchOffset + last.batchBytes - place.batchOffset;
    const reader = this.#readerOf(segment);
    const length = Math.min(bytes, bufferBytes);
    if (reader.has(place.batchOffset, length)) return false;
    this.#checked = undefined;
    await reader.load(place.batchOffset, length);
    return true;
  }

  async #batch(slice: RunSlice): Promise<Uint8Array> {
    const { segment, place } = slice;
    const offset = place.batchOffset;
    const reader = this.#readerOf(segment);
    if (this.#checked?.segment === segment && this.#checked.offset === offset) {
      return this.#checked.bytes;
    }
    this.#checked = undefined;
    const expected = { nonce: segment.nonce, sequence: undefined };
    const limit = place.batchOffset + place.batchBytes;
    const batch = await readBatch(reader, offset, limit, expected);
    if (batch !== undefined) {
      countWork("reading the log", batch.bytes.length / 1024);
      this.#checked = { segment, offset, bytes: batch.bytes };
      return batch.bytes;
    }
    segment.isDamaged = true;
    const what = `the batch with entry ${place.first} cannot be read back`;
    throw dataCorruption(segment.path, offset, what);
  }

  #readerOf(segment: Segment): SegmentReader {
    if (this.#segment === segment && this.#reader !== undefined) return this.#reader;
    this.#buffer ??= new Uint8Array(Math.min(bufferBytes, this.#context.segmentBytes));
    this.#segment = segment;
    this.#reader = new SegmentReader(segment.path, segment.file, () => segment.end, this.#buffer);
    return this.#reader;
  }

  /**
   * Adds entries from `slice` while they fit in `room` bytes, always allowing the first entry of a
   * read. Returns the remaining bytes, which are negative once no more entries fit.
   */
  #take(slice: RunSlice, batch: Uint8Array, entries: Entry[], room: number): number {
    const { segment, place, from, to } = slice;
    const mark = this.#mark;
    const run = place.batchOffset + place.runOffset;
    const isMarked = mark.segment === segment && mark.run === run && mark.index <= from;
    let index = isMarked ? mark.index : place.first;
    let at = isMarked ? mark.at : place.runOffset + RUN_HEAD_BYTES;
    for (; index < from; index++) at += ENTRY_LENGTH_BYTES + getUint32(batch, at);
    const term = getRunTerm(batch, place.runOffset);
    let left = room;
    for (; index < to; index++) {
      const start = at + ENTRY_LENGTH_BYTES;
      const end = start + getUint32(batch, at);
      let entry = plainEntry(batch, start, end, this.#slab);
      // Ordinary command entries take a fast path, because startup reads most entries before V8 has
      // warmed up.
      if (entry?.index !== index || entry.term !== term) {
        const stored = { path: segment.path, offset: place.batchOffset, bytes: batch };
        entry = new RunDecoder(stored, place.runOffset).decode(index, start, end, this.#slab);
      }
      left -= entryBytes(entry);
      if (left < 0 && entries.length > 0) break;
      entries.push(entry);
      at = end;
    }
    Object.assign(mark, { segment, run, index, at });
    return left;
  }
}

/** Large enough for the batches of a 1 MiB read. */
const bufferBytes = 1536 * 1024;
const slabBytes = 64 * 1024;

/** The reader may keep an entry for longer than its memory is lent (rule: reused-memory). */
function withOwnMemory(entry: Entry): Entry {
  const { payload } = entry;
  if (payload.kind !== "command" || lenderOf(payload.command) === undefined) return entry;
  return { ...entry, payload: { kind: "command", command: payload.command.slice() } };
}
